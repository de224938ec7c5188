package engine

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/walle-log/walle/engine/grace"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

var (
	// readingCall tells a member that statements read a stream, so that trims only hide its entries. The answer is true.
	readingCall = rpc.Declare[replication.StreamID, bool]("engine/reading", rpc.Word, rpc.Flag)
	// firstAtCall asks where a replica began at a recent time of day. The answer is 0 if the member cannot tell.
	firstAtCall = rpc.Declare[streamAt, replication.EntryID]("engine/first-at", rpc.Fixed, rpc.Word)
	// leadAtCall asks by how many µs the entries of a replica may have been dated ahead at a recent time of day. The
	// answer is at least 1.
	leadAtCall = rpc.Declare[streamAt, int64]("engine/lead-at", rpc.Fixed, rpc.Word)
	// expiredCall asks below which entry a stream's retention has trimmed it. The answer is 0 if the member has heard of
	// no such trim since its start.
	expiredCall = rpc.Declare[expiredRequest, replication.EntryID]("engine/expired", codeExpiredRequest, rpc.Word)
)

// streamAt is a stream at a recent time of day.
type streamAt struct {
	Stream replication.StreamID
	Wall   int64 // in µs since 1970
}

type expiredRequest struct {
	Stream replication.StreamID
	Below  *replication.EntryID // a trim by retention that the caller knows of; nil if the caller only asks
}

func codeExpiredRequest(c *rpc.Coder, r *expiredRequest) {
	rpc.Word(c, &r.Stream)
	rpc.Optional(rpc.Word[replication.EntryID])(c, &r.Below)
}

// announce tells the members now and then that a pinned stream is being read, since the read may turn to any of them. It
// does not wait: a member that misses the news erases at once, and the read turns to another one.
func (ps *Pins) announce(p *Pin) {
	e, h := ps.engine, p.history
	e.mu.Lock()
	defer e.mu.Unlock()
	now, config := e.cfg.Clock.Now(), e.newestLocked(p.Stream, p.Config)
	if h == nil || (now < h.toldUntil && h.told.Number == config.Number) || e.closing.Err() != nil {
		return
	}
	h.toldUntil, h.told = now.Add(grace.NoteEvery), config
	id := p.Stream
	for _, n := range config.Nodes() {
		e.renewals.Go(func() { ps.call(e.closing, n, readingCall, ps.serveReading, id) })
	}
}

// call returns the answer of a member, or zero if there is none. here answers for this node.
func (ps *Pins) call[Request, Answer any](ctx context.Context, n replication.NodeID, method rpc.Method[Request, Answer],
	here func(context.Context, Request) Answer, request Request) Answer {
	e := ps.engine
	if n == e.cfg.Self {
		return here(ctx, request)
	}
	ctx, cancel := context.WithTimeout(ctx, e.Patience.question())
	defer cancel()
	answer, _ := method.Call(ctx, e.cfg.Peers, n, request)
	return answer
}

func (ps *Pins) serveReading(_ context.Context, id replication.StreamID) bool {
	ps.noteRead(id)
	return true
}

func (ps *Pins) noteRead(id replication.StreamID) {
	if _, hosted := ps.engine.node.Progress(id); hosted && id != replication.SystemStream {
		ps.grace.NoteRead(id)
	}
}

// confirmDelay lets the replica show a trim before confirmTrim looks, and limits the questions for frequent trims.
const confirmDelay = 50 * time.Millisecond

// confirmTrim asks a majority for the appends before a trim, if the stream has had readers on this node. So they can
// go on without a majority later: see Pin.Torn.
func (ps *Pins) confirmTrim(id replication.StreamID) {
	found, read := ps.streams.Load(id)
	if !read {
		return
	}
	e, h := ps.engine, found.(*readHistory)
	e.mu.Lock()
	defer e.mu.Unlock()
	if config := h.told; config.Number > 0 && e.closing.Err() == nil && !h.confirming.Swap(true) {
		e.renewals.Go(func() {
			backoff.Sleep(e.closing, confirmDelay)
			h.confirming.Store(false)
			_ = e.refresh(e.closing, id, config) // the next read tries again
		})
	}
}

// FirstAt returns where a pinned stream began at a recent time of day, in µs since 1970. The result has every trim that
// was acknowledged by then, and none that was begun later. ok is false unless a majority of the members can tell, and
// the result may then lack trims.
func (ps *Pins) FirstAt(ctx context.Context, p *Pin, wall int64) (first replication.EntryID, ok bool) {
	e := ps.engine
	if p.archive != nil { // replicas cannot tell a trim from an eviction
		if first, since, archived := e.Tiers.of(p.Stream).AsOfNow().Trimmed(p.Stream); archived || since > wall {
			if since > wall {
				return 0, false
			}
			return first, true
		}
	}
	return ps.highestAt(ctx, p, firstAtCall, ps.serveFirstAt, wall)
}

// LeadAt returns by how many µs a pinned stream may have been dated ahead at a recent time of day, as far as its members tell.
func (ps *Pins) LeadAt(ctx context.Context, p *Pin, wall int64) int64 {
	lead, _ := ps.highestAt(ctx, p, leadAtCall, ps.serveLeadAt, wall)
	return lead
}

func (ps *Pins) serveLeadAt(_ context.Context, at streamAt) int64 {
	return max(1, ps.grace.LeadAt(at.Stream, at.Wall).Microseconds())
}

// highestAt asks the members about a time of day. It returns the highest answer, and whether a majority has given one above 0.
func (ps *Pins) highestAt[T replication.EntryID | int64](ctx context.Context, p *Pin, method rpc.Method[streamAt, T],
	here func(context.Context, streamAt) T, wall int64) (highest T, ok bool) {
	config, told := ps.engine.newest(p.Stream, p.Config), make(map[replication.NodeID]bool)
	for from, answer := range ps.callAll(ctx, config, method, here, streamAt{Stream: p.Stream, Wall: max(wall, 0)}) {
		highest, told[from] = max(highest, answer), answer > 0
		if config.Majority(func(n replication.NodeID) bool { return told[n] }) {
			return highest, true
		}
	}
	return highest, false
}

// callAll calls all members at once, and yields their answers as they arrive.
func (ps *Pins) callAll[Request, Answer any](ctx context.Context, config replication.Configuration, method rpc.Method[Request, Answer],
	here func(context.Context, Request) Answer, request Request) iter.Seq2[replication.NodeID, Answer] {
	type answer struct {
		from  replication.NodeID
		value Answer
	}
	return func(yield func(replication.NodeID, Answer) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var asking sync.WaitGroup
		defer asking.Wait()
		defer cancel()
		answers := make(chan answer, len(config.Nodes()))
		for _, n := range config.Nodes() {
			asking.Go(func() { answers <- answer{n, ps.call(ctx, n, method, here, request)} })
		}
		for range config.Nodes() {
			if a := <-answers; !yield(a.from, a.value) {
				return
			}
		}
	}
}

func (ps *Pins) serveFirstAt(_ context.Context, at streamAt) replication.EntryID {
	return ps.grace.FirstAt(at.Stream, at.Wall)
}

// NoteExpired is called on a member before it trims a stream by its retention. It also tells the other members, without
// waiting for them, since a restart makes this one forget.
func (ps *Pins) NoteExpired(id replication.StreamID, config replication.Configuration, below replication.EntryID) {
	ps.grace.NoteExpired(id, below)
	e, request := ps.engine, expiredRequest{Stream: id, Below: &below}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, n := range config.Nodes() {
		if n != e.cfg.Self && e.closing.Err() == nil {
			e.renewals.Go(func() { ps.call(e.closing, n, expiredCall, ps.serveExpired, request) })
		}
	}
}

// IsExpired reports whether a member has found all entries below one to be beyond their retention. Their times and sizes
// cannot tell, since they may be erased.
func (ps *Pins) IsExpired(ctx context.Context, p *Pin, below replication.EntryID) bool {
	for _, expired := range ps.callAll(ctx, ps.engine.newest(p.Stream, p.Config), expiredCall, ps.serveExpired, expiredRequest{Stream: p.Stream}) {
		if expired >= below {
			return true
		}
	}
	return false
}

func (ps *Pins) serveExpired(_ context.Context, req expiredRequest) replication.EntryID {
	if p, hosted := ps.engine.node.Progress(req.Stream); hosted && req.Below != nil {
		ps.grace.NoteExpired(req.Stream, min(*req.Below, p.Commit()+1)) // a recovery may give later ids to other entries
	}
	return ps.grace.ExpiredBelow(req.Stream)
}
