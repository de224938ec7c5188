package sim

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// hasShared reports whether a run has shared streams even without Options.Small. Half of these runs have keys.
func hasShared(seed uint64) bool { return seed%16 == 10 || seed%16 == 13 }

// sharedVerbs are the statements in a small world.
var sharedVerbs = table[verb]{
	{2, create}, {1, drop}, {3, rename}, {1, claim}, {40, insert}, {6, read}, {1, trim}, {2, move},
}

// shrink makes the run a small one, in which most streams are shared.
func (w *weights) shrink(r *rand.Rand, seed uint64) {
	w.shared, w.keyed = true, seed%4 != 0
	w.hosts, w.joining, w.spares = 3, r.IntN(4)/3, min(w.spares, 1)
	w.names, w.clients, w.statements = 1+r.IntN(3)/2, 2+r.IntN(3), 40+r.IntN(60)
	w.length, w.verbs = 4*time.Second, sharedVerbs
	if w.operated {
		w.think /= 2
	}
	if w.unlimited = w.unlimited || r.IntN(2) == 0; w.unlimited || w.bloated > w.hosts {
		w.bloated = 0
	}
}

// tightLimits returns sequencer limits that are low enough for a run to reach them.
func tightLimits(r *rand.Rand) sequencer.Config {
	return sequencer.Config{
		PipeBytes: 1000 << r.IntN(6), CacheBytes: 1 << r.IntN(12), IdleAfter: time.Second << r.IntN(6),
	}
}

// openShared opens the sequencer of a process whose catalog is open.
func (p *process) openShared(logger *slog.Logger) {
	if h := p.host.world.weights.senderLog; h != nil {
		logger = slog.New(slog.NewMultiHandler(logger.Handler(), h))
	}
	cfg := p.host.world.sequencerLimits()
	cfg.Engine, cfg.Catalog = p.parts()
	cfg.Self, cfg.Keys, cfg.Peers, cfg.Random, cfg.Logger = p.host.self.ID, p.keys, p, p.draw, logger
	cfg.Dispatch = dispatch.Start
	if w := p.host.world; w.weights.worked {
		cfg.Dispatch = tightDispatch(w.chance(forWorkers)).Start
	}
	s := sequencer.Open(cfg)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sequencer, p.dispatch = s, &dispatch.Service{Catalog: cfg.Catalog, Engine: cfg.Engine, Sequencer: s}
}

// shared returns the process's sequencer service, or nil if it has none or is still starting.
func (p *process) shared() *sequencer.Service {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sequencer
}

func (p *process) closeShared() {
	if s := p.shared(); s != nil {
		s.Close()
	}
}

// share decides whether a new stream is shared.
func (w *world) share(req state.CreateRequest, statement int) state.CreateRequest {
	req.Shared = w.weights.shared && (statement%2 == 0 || w.options.Small && statement%8 != 7)
	if req.Shared && w.options.Seed%3 == 0 { // see awaitLull
		req.Lease = leaseStep + req.Lease%(2*leaseStep)
	}
	if req.Shared && req.Schema != nil {
		req.Schema.Columns = append(req.Schema.Columns, state.Column{Name: "version", NotNull: true})
		req.Schema.Version = 1 + versionColumn
		if w.hasCounters() {
			req.Schema.Table, req.Schema.Counter = true, &state.Counter{Column: 1 + payloadColumn, Start: 1}
		}
		if w.options.Seed%7 == 3 {
			req.Schema.Unique = state.Unique
		}
	}
	if w.options.Workers && req.Schema != nil {
		req.Schema.Columns = append(req.Schema.Columns, state.Column{Name: "due", Type: dueType})
	}
	return req
}

// versionColumn is the column of the version in a shared stream with a key.
const versionColumn = firstAdded

// sharedAppend is an insert into a shared stream. It adds the details that the type statement does not record.
type sharedAppend struct {
	*statement
	session *sharedSession
	resumes int // how often the session had called Resume before this append
	desc    state.Desc
	request sequencer.Request
	repeats *sharedAppend // the append whose rows it sends again, or nil
	settled *settlement   // the session's last settlement before this append, or nil
	result  sequencer.Result
	early   bool // its answer rested on an entry that too few disks had
}

// sharedSession is what a session needs for shared streams.
type sharedSession struct {
	*sequencer.Session
	writer  namedWriter
	resumes int
	planned state.Desc // the stream of its last append
}

// sharedStream finds the stream that has the client's current name, as pgfront does, and reports whether it is shared.
// It often returns the stream of the last append instead, because a transaction block may look a stream up long before
// it commits.
func (c *client) sharedStream() (state.Desc, bool) {
	if c.session.process.shared() == nil || !caughtUp(c.session.catalog) {
		return state.Desc{}, false
	}
	if s := c.session.shared; s != nil && s.planned.Name == c.name && !c.patient && c.random.IntN(4) > 0 {
		return s.planned, true
	}
	d, ok := c.session.catalog.Snapshot().Stream(c.name)
	return d, ok && d.Shared
}

// insertShared starts several appends without waiting for each. One append may fail before the next one starts.
func (c *client) insertShared(d state.Desc) {
	s := c.session
	if s.shared == nil {
		s.shared = &sharedSession{Session: s.process.shared().NewSession(), writer: c.newNamedWriter()}
	}
	s.shared.planned = d
	c.awaitLull()
	c.maybeSettle(d)
	var told sync.WaitGroup
	for range 1 + c.random.IntN(5) {
		if !c.beginShared(c.nextAppend(d), &told) {
			break
		}
		if c.random.IntN(2) == 0 {
			time.Sleep(about(c.random, c.world.weights.delay+c.world.weights.sync))
		}
	}
	told.Wait()
	if s.shared.Failed() {
		s.shared.Resume()
		s.shared.resumes++
		c.next = insert
	}
}

// awaitLull keeps all clients from appending for a part of each second, so that sequencers let their leases expire.
func (c *client) awaitLull() {
	const lull = 700 * time.Millisecond
	if left := time.Second - c.world.now()%time.Second; left < lull && c.world.options.Seed%3 == 0 {
		time.Sleep(left + about(c.random, c.world.weights.think))
	}
}

// appendKind is what an append asks for. In a stream without a key, all are the same.
type appendKind uint8

const (
	insertNext   appendKind = iota // the next versions
	insertGiven                    // versions that the client guesses, often correctly
	insertOrSkip                   // like insertGiven, with sequencer.SkipSame
	insertIfNew                    // with sequencer.SkipKnown
	insertAgain                    // an exact retry
)

var appendKinds = table[appendKind]{
	{3, insertNext}, {2, insertGiven}, {1, insertOrSkip}, {1, insertIfNew}, {1, insertAgain},
}

// nextAppend begins the statement of a random append.
func (c *client) nextAppend(d state.Desc) *sharedAppend {
	w, r := c.world, c.random
	a := &sharedAppend{
		statement: &statement{verb: insert, name: c.name, payloads: 1 + r.IntN(3), client: c.number,
			node: c.session.process.String()},
		session: c.session.shared, resumes: c.session.shared.resumes, desc: d,
		request: sequencer.Request{Stream: d.ID, Name: d.Name, Timeout: healing},
	}
	kind := insertNext
	if !c.patient {
		a.request.Writer, a.settled = a.session.writer.Writer, a.session.writer.settled[d.ID]
		a.request.Planned = sequencer.PlannedAt(time.Now(), d.Schema)
		a.request.Timeout = scaled(r, 2*(w.weights.delay+w.weights.sync), 2*time.Second)
		a.request.Timeout += time.Duration(r.IntN(2)) * 2 * time.Second
		a.request.DryRun, kind = r.IntN(30) == 0, appendKinds.draw(r)
		a.request.Early = a.request.DryRun
		// This transaction block never ends, so conflicting appends wait for it as long as they can.
		if a.request.DryRun && d.Schema.HasFurtherKeys() {
			a.request.Block = c.session.process.shared().NewBlock()
		}
		if kind != insertAgain && r.IntN(6) == 0 {
			a.request.Unchanged = new(w.appends.guessEnd(d.ID))
		}
	}
	// Use a single row, because the checkers expect a group to be appended completely or not at all.
	if kind == insertIfNew || kind == insertOrSkip {
		a.payloads = 1
	}
	w.begin(a.statement)
	for i := range a.payloads {
		p := payload{a.number, i, a.payloads}
		given := int64(0)
		if kind == insertGiven || kind == insertOrSkip {
			given = max(1, w.appends.guess(d.ID, p.key())+[...]int64{1, 1, 1, 1, 0, 2}[r.IntN(6)])
		}
		a.request.Rows = append(a.request.Rows, sharedRow(d.Schema, p, given))
	}
	switch {
	case kind == insertIfNew && d.Schema.HasFurtherKeys() && a.number%3 != 0:
		a.request.OnConflict = []sequencer.OnConflict{sequencer.SkipFurther(1)}
	case kind == insertIfNew:
		a.request.OnConflict = []sequencer.OnConflict{sequencer.SkipKnown}
	case kind == insertOrSkip, kind == insertAgain && w.appends.repeat(a, r):
		a.request.OnConflict = slices.Repeat([]sequencer.OnConflict{sequencer.SkipSame}, len(a.request.Rows))
		a.request.Given = slices.Repeat([]row.Set{givenFields}, len(a.request.Rows))
	}
	// The payloads are unique, and no retry sends them again, so they identify the append.
	if versionOf(a.request.Rows[0]) == 0 && a.number%3 != 0 {
		a.request.Witness.Value = sequencer.RandomUUID
	}
	w.appends.add(a)
	return a
}

// sharedRow returns the entry of a payload, with the version that it is given.
func sharedRow(schema *state.Schema, p payload, version int64) []byte {
	if schema == nil {
		return p.bytes()
	}
	b := row.NewBuilder(nil)
	b.Add(p.key())
	b.Add(p.bytes())
	b.Add(binary.BigEndian.AppendUint64(nil, uint64(version)))
	for _, column := range schema.Columns[versionColumn+1:] {
		b.Add(p.field(column))
	}
	return b.Bytes()
}

// versionOf returns the version in a row of sharedRow; 0 if there is none.
func versionOf(data []byte) int64 {
	if field, _ := row.Field(data, versionColumn); len(data) > 6 && len(field) == 8 {
		return int64(binary.BigEndian.Uint64(field))
	}
	return 0
}

// errNothingNew is recorded for a statement that succeeded without appending any payload of its own.
var errNothingNew = &engine.Error{Op: "append", Kind: engine.KindEntryExists, Err: errors.New("nothing new")}

// beginShared starts an append. It returns false if the node has gone.
func (c *client) beginShared(a *sharedAppend, told *sync.WaitGroup) bool {
	w, p := c.world, c.session.process
	result := make(chan sequencer.Result, 1)
	p.host.sleepPaused()
	if err := a.session.Append(p.serving, a.request, func(r sequencer.Result) { result <- r }); err != nil {
		result <- sequencer.Result{AppendResult: engine.AppendResult{Err: err}}
	}
	told.Add(1)
	w.calls.start(a.statement, func() {
		defer told.Done()
		var r sequencer.Result
		select {
		case r = <-result:
		case <-p.over.Done():
		}
		c.hear(p, a.statement)
		if p.over.Err() != nil {
			r = sequencer.Result{AppendResult: engine.AppendResult{Err: errHungUp}}
		}
		w.appends.end(a, r)
		a.early = w.ledger.unsafe(a)
		if r.Err == nil && r.First != 0 {
			w.ledger.told(a.desc.ID, r.Last, r.Term)
		}
		err := r.Err
		if err == nil && (r.First == 0 || a.repeats != nil) {
			err = errNothingNew
		}
		a.first, a.stream = r.First, madeBy(a.desc)
		w.history.end(a.statement, err, w.now())
	})
	return p.serving.Err() == nil
}

// sharedAppends lists the appends to shared streams, in the order of their beginnings.
type sharedAppends struct {
	mu   sync.Mutex // guards the rest, and the results
	list []*sharedAppend
	told map[streamKey]int64                          // the last version that a client was told of
	ends map[replication.StreamID]replication.EntryID // the last end of each stream that a client was told of

	settlements   []*settlement
	redefinitions []redefinition
}

type streamKey struct {
	stream replication.StreamID
	key    byte
}

func (s *sharedAppends) add(a *sharedAppend) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, a)
}

func (s *sharedAppends) end(a *sharedAppend, r sequencer.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.result = r
	if s.told == nil {
		s.told, s.ends = make(map[streamKey]int64), make(map[replication.StreamID]replication.EntryID)
	}
	if end, ok := a.toldEnd(); ok {
		s.ends[a.desc.ID] = end
	}
	for _, o := range a.observations() {
		s.told[o.streamKey] = o.version
	}
}

func (s *sharedAppends) guess(stream replication.StreamID, key []byte) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.told[streamKey{stream, key[0]}]
}

func (s *sharedAppends) guessEnd(stream replication.StreamID) replication.EntryID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ends[stream]
}

// repeat turns a into an exact retry of an earlier append with explicit versions, and reports whether it found one.
// The earlier append may still be in flight.
func (s *sharedAppends) repeat(a *sharedAppend, r *rand.Rand) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, first := range slices.Backward(s.list) {
		if first.desc.ID == a.desc.ID && first.repeats == nil && versionOf(first.request.Rows[0]) > 0 && r.IntN(3) > 0 {
			a.repeats, a.request.Rows = first, first.rowsAgain(a.desc.Schema)
			return true
		}
	}
	return false
}
