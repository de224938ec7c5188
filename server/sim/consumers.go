package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// hasConsumers reports whether a run has consumers even without Options.Consumers. They cost time, so only some runs
// do.
func hasConsumers(o Options) bool { return o.Seed%16 == 10 || o.Small && o.Seed%3 == 0 }

// consumerNames are the names of the consumers. The first is also the name of a stream.
var consumerNames = [...]string{"a", "x"}

const (
	// readers is how many clients use consumers.
	readers = 2
	// ackTrimEvery is small, so that the logs of consumers are trimmed in most runs.
	ackTrimEvery = 4
)

// consume gives the run consumers. If the parameter aimed is true, the run concentrates on consumers: its streams live
// long enough to be read, more streams have a retention, and recoveries lose entries.
func (w *weights) consume(aimed bool) {
	w.consumed, w.faults = true, append(slices.Clip(w.faults), weighted[fault]{6, fault{"full disks", fillDisks}})
	if !aimed {
		return
	}
	w.names, w.unlimited = 1, w.operated && w.unlimited
	w.verbs = slices.Concat(operatedVerbs, table[verb]{{10, claim}, {40, insert}})
	if !w.unlimited {
		w.faults = append(slices.Clip(w.faults), weighted[fault]{10, fault{"absence", hideHolder}})
	}
	if w.operated {
		w.hosts = 5
		w.faults = append(slices.Clip(w.faults), weighted[fault]{15, fault{"operator", operate((*operator).rewind)}})
	}
}

// reader is a client that creates, reads, restarts and drops consumers. It reports the answers that it gets to the
// checker in positions.go.
type reader struct {
	client
	service consumer.Service
	eager   bool // it reads all entries at once
}

// startReaders starts the clients of consumers, if the run has any.
func (w *world) startReaders() {
	for i := 0; w.weights.consumed && i < readers; i++ {
		r := &reader{client: client{world: w, number: i + 1, random: w.chance(forConsumers, uint64(i))}}
		w.calls.start(fmt.Sprintf("reader %d", r.number), r.run)
	}
}

func (r *reader) run() {
	w := r.world
	for ; !w.stopping(); time.Sleep(about(r.random, 2*w.weights.think)) {
		if p := w.hosts[r.random.IntN(len(w.hosts))].running(); p != nil && p.connect() {
			r.connect(p)
			r.name = consumerNames[r.random.IntN(len(consumerNames))]
			r.act()
			p.sessions.Done()
		}
	}
}

func (r *reader) connect(p *process) {
	r.session = newSession(p)
	r.service = r.session.consumers()
}

// statement returns the context of one statement.
func (r *reader) statement() (context.Context, context.CancelFunc) {
	if r.patient {
		return context.WithTimeout(r.session.process.serving, healing)
	}
	return context.WithTimeout(r.session.process.serving, 3*time.Second)
}

// told writes an answer into the run's log. It reports whether the statement succeeded and the answer reached the
// client.
func (r *reader) told(err error, format string, args ...any) bool {
	if r.session.process.over.Err() != nil {
		err = errHungUp
	}
	r.world.tell("reader %d on %s, consumer %s: %s: %v", r.number, r.session.process, r.name, fmt.Sprintf(format, args...), err)
	return err == nil
}

func (r *reader) act() {
	d, exists := r.session.catalog.Snapshot().Consumer(r.name)
	switch n := r.random.IntN(40); {
	case !exists:
		r.create()
	case n == 0:
		r.drop()
	case n < 4:
		r.restart(d, r.from(d.Consumer.Stream))
	case n < 6:
		r.move()
	case n < 14:
		r.look(d)
	default:
		mode := [...]engine.Mode{engine.Wait, engine.NoWait, engine.Force}[r.random.IntN(3)]
		if needsRestart(r.read(mode, 1+r.random.IntN(8))) {
			r.restart(d, consumer.First)
		}
	}
}

func needsRestart(err error) bool {
	return engine.KindOf(err) == engine.KindTrimmed || errors.Is(err, consumer.ErrUnconfirmed)
}

// reader.from returns a random entry for a consumer to begin at. The entry may be out of range.
func (r *reader) from(stream replication.StreamID) replication.EntryID {
	some := 1 + replication.EntryID(r.random.Uint64N(uint64(r.world.ledger.last(stream))+2))
	return [...]replication.EntryID{consumer.First, consumer.First, consumer.End, some}[r.random.IntN(4)]
}

func (r *reader) create() {
	stream, ok := r.session.catalog.Snapshot().Stream(names[r.random.IntN(r.world.weights.names)])
	if !ok {
		return
	}
	ctx, cancel := r.statement()
	defer cancel()
	req := consumer.CreateRequest{Stream: stream, From: r.from(stream.ID), Hold: r.random.IntN(3) > 0}
	req.Name, req.Members, req.Lease = r.name, r.members(), time.Duration(1+r.random.IntN(5))*leaseStep
	if r.random.IntN(4) == 0 { // a single replica, which hideHolder can take down
		req.Members = []string{r.session.process.host.self.Name}
	}
	d, _, err := r.service.Create(ctx, req)
	if r.told(err, "create %d on stream %d from %d, hold %v", d.ID, stream.ID, req.From, req.Hold) {
		r.world.positions.started(r.world, d, req.From)
	}
}

func (r *reader) restart(d state.Desc, from replication.EntryID) {
	ctx, cancel := r.statement()
	defer cancel()
	now, err := r.service.Restart(ctx, d, from)
	if r.told(err, "restart %d from %d", d.ID, from) {
		r.world.positions.started(r.world, now, from)
	}
}

func (r *reader) drop() {
	ctx, cancel := r.statement()
	defer cancel()
	r.told(r.session.catalog.Statements.DropConsumer(ctx, r.name, nil), "drop")
}

func (r *reader) move() {
	ctx, cancel := r.statement()
	defer cancel()
	to := state.Placement{Members: r.members()}
	_, err := r.session.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: r.name, Consumer: true, Place: &to})
	r.told(err, "move to %v", to.Members)
}

// look asks for the position, as walle.consumers and retention do.
func (r *reader) look(d state.Desc) {
	ctx, cancel := r.statement()
	defer cancel()
	began := r.world.now()
	p, err := r.session.catalog.ProgressOf(ctx, d)
	if r.told(err, "%d is at %+v", d.ID, p.Ack) && p.StartID == p.Log.Consumer.StartID {
		r.world.positions.seen(r.world, p.Log, p.Position, began)
	}
}

func (r *reader) claim(mode engine.Mode) (*consumer.Reader, error) {
	ctx, cancel := r.statement()
	defer cancel()
	began := r.world.now()
	held, err := r.session.claimConsumer(ctx, r.name, mode)
	if err != nil {
		r.told(err, "claim")
		return nil, err
	}
	if !r.told(nil, "claim %d in term %d at %d", held.Log().ID, held.Term(), held.Position()) {
		held.Drop()
		return nil, errHungUp
	}
	r.world.positions.claimed(r.world, held, began)
	return held, nil
}

// read claims the consumer, and processes and acknowledges some batches of entries. It returns the error that stopped
// it.
func (r *reader) read(mode engine.Mode, batches int) error {
	held, err := r.claim(mode)
	if err != nil {
		return err
	}
	defer r.leave()
	for ; batches > 0 && err == nil && (r.patient || !r.world.stopping()); batches-- {
		var last replication.EntryID
		if last, err = r.process(held); err == nil {
			time.Sleep(about(r.random, r.world.weights.think))
			err = r.ack(held, last)
		}
	}
	return err
}

func (r *reader) leave() {
	ctx, cancel := r.statement()
	defer cancel()
	r.session.claims.Close(ctx, r.patient || r.random.IntN(5) > 0)
}

// process reads some entries after the position, and returns the last.
func (r *reader) process(held *consumer.Reader) (last replication.EntryID, err error) {
	ctx, cancel := r.statement()
	defer cancel()
	stream, last, most := held.Stream(), held.Position(), 1+r.random.IntN(6)
	if r.eager {
		most = 0
		if _, err := r.session.engine.ReadPoint(ctx, stream.ID, stream.Config); err != nil {
			return last, err
		}
	}
	entries, err := collect(ctx, most)(r.session.engine.Read(ctx, engine.ReadRequest{Stream: stream.ID, Config: stream.Config, From: last + 1}))
	if r.told(err, "read %v", entries) && len(entries) > 0 {
		current := r.session.engine.Recovered(stream.ID) == stream.Config.Recovered
		r.world.positions.processed(r.world, held, entries, current)
		last = entries[len(entries)-1].ID
	}
	return last, err
}

// ack acknowledges up to n. Now and then it first tries an entry that is out of range.
func (r *reader) ack(held *consumer.Reader, n replication.EntryID) error {
	ctx, cancel := r.statement()
	defer cancel()
	w := r.world
	if r.random.IntN(10) == 0 {
		bad := w.ledger.last(held.Stream().ID) + 1000
		if held.Position() > 0 && r.random.IntN(2) == 0 {
			bad = held.Position() - 1
		}
		if r.told(held.Ack(ctx, bad), "ack %d", bad) {
			w.fail(positionsRise, "consumer %d accepts entry %d, which is before its position or beyond the commit", held.Log().ID, bad)
		}
	}
	a := w.positions.begin(w, held, n)
	err := held.Ack(ctx, n)
	if r.told(err, "ack %d", n) || r.session.process.over.Err() == nil {
		w.positions.end(w, held, a, err)
	}
	return err
}

// healConsumers checks that every consumer can be claimed and read to its end. If a consumer holds back retention,
// healConsumers first waits long enough for a faulty retention to trim the held entries.
func (w *world) healConsumers() {
	all := slices.Collect(w.newest().Consumers())
	if !w.weights.unlimited && slices.ContainsFunc(all, func(d state.Desc) bool { return d.Consumer.Hold }) {
		time.Sleep(w.longestAge() + retainEvery)
	}
	r := &reader{client: client{world: w, random: w.chance(forConsumers), patient: true}, eager: true}
	r.connect(w.living()[0].running())
	for _, d := range all {
		if d.HasWorkers() {
			w.healWorkers(d)
			continue
		}
		r.name = d.Name
		err := r.read(engine.Wait, ackTrimEvery)
		if _, recovered := w.history.catalogRecovered(); recovered && errors.Is(err, consumer.ErrOrphaned) {
			continue // the recovery has found the consumer, but not its stream
		}
		// Retention keeps trimming, so the consumer may need several restarts.
		for try := 0; try < 5 && needsRestart(err); try++ {
			r.restart(d, consumer.First)
			err = r.read(engine.Wait, ackTrimEvery)
		}
		if err != nil {
			w.fail("all works again", "consumer %d (%q): %v", d.ID, d.Name, err)
		} else if b, _ := r.session.engine.Known(d.ID); b.Commit >= b.First+2*ackTrimEvery {
			w.fail("logs of consumers stay small", "consumer %d keeps the entries %d..%d", d.ID, b.First, b.Commit)
		}
	}
}

// longestAge returns a time after which all entries are older than their streams' retention.
func (w *world) longestAge() (age time.Duration) {
	// Only runs with an archive are long enough to make it worth computing a shorter wait.
	if w.archivist == nil {
		return maxAge
	}
	for d := range w.newest().Streams() {
		age = max(age, d.Retention.Age)
	}
	return age
}

// hideHolder crashes the only replica of a consumer with Hold. It keeps the replica down until the entries that the
// consumer needs are older than the stream's retention.
func hideHolder(w *world, r *rand.Rand) {
	s := w.newest()
	for d := range s.Consumers() {
		stream, _ := s.StreamByID(d.Consumer.Stream)
		h := w.hostOf(d.Config.Members[0])
		if d.Consumer.Hold && stream.Retention.Age > 0 && len(d.Config.Members) == 1 && h.take() {
			h.crash(r)
			time.Sleep(stream.Retention.Age + 3*retainEvery)
			h.start()
			h.leave()
			return
		}
	}
}

// rewind recovers a stream, or the log of a consumer, from a member that has missed its last entries.
func (o *operator) rewind() {
	w, s := o.world, o.world.newest()
	all := slices.Collect(s.Logs())
	if len(all) == 0 {
		return
	}
	d := all[o.random.IntN(len(all))]
	members := w.hostsOf(d.Config, func(*host) bool { return true })
	o.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	survivor, gone := members[0], members[1:]
	stays := func(h *host) bool { return !slices.Contains(gone, h) && !w.isLost(h.self.ID) }
	if len(gone) < 2 || d.Config.Old != nil || needsRecovery(s.System(), w.hostsOf(s.System(), stays)) {
		return
	}
	for _, h := range members {
		if !h.take() {
			return
		}
		defer h.leave()
	}
	survivor.crash(o.random)
	time.Sleep(between(o.random, 200*time.Millisecond, time.Second))
	acknowledge := o.readAhead(d)
	survivor.start()
	o.recoverWithout(d, gone, members[:1])
	acknowledge()
}

// readAhead lets a new consumer process entries that a recovery is about to lose. The returned function appends other
// entries under the same ids, and only then acknowledges the lost ones. Random clients almost never wait that long
// between a read and its ACK.
func (o *operator) readAhead(d state.Desc) (acknowledge func()) {
	w, processes := o.world, o.world.processes()
	i := slices.IndexFunc(processes, func(p *process) bool { return !d.Config.Has(p.host.self.ID) })
	if madeBy(d) == 0 || i < 0 || !processes[i].connect() {
		return func() {}
	}
	p := processes[i]
	write := func(times int) {
		(&client{world: w, timeout: commandTimeout, random: o.random}).with(p, d.Name, func(c *client) {
			for c.claimBy(engine.Force); times > 0; times-- {
				c.insert()
			}
		})
	}
	write(1)
	r := &reader{client: client{world: w, random: o.random, name: "ahead"}, eager: true}
	r.connect(p)
	ctx, cancel := r.statement()
	defer cancel()
	req := consumer.CreateRequest{Stream: d}
	req.Name, req.Members, req.Lease = r.name, []string{p.host.self.Name}, leaseStep
	_, _, _ = r.service.Create(ctx, req) // the consumer may already exist
	held, err := r.claim(engine.Force)
	if err != nil {
		return p.sessions.Done
	}
	last, err := r.process(held)
	return func() {
		defer p.sessions.Done()
		defer r.leave()
		write(4)
		if err == nil {
			_ = r.ack(held, last) // the ACK is fenced if the recovery has succeeded
		}
	}
}
