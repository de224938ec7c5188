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
	// readingCall tells a member that statements are reading a stream, so that a trim only hides its entries for now.
	// The answer is always true.
	readingCall = rpc.Declare[replication.StreamID, bool]("engine/reading", rpc.Word, rpc.Flag)
	// firstAtCall asks where a replica began at a recent time of day. The answer is 0 if the member cannot tell.
	firstAtCall = rpc.Declare[streamAt, replication.EntryID]("engine/first-at", rpc.Fixed, rpc.Word)
	// leadAtCall asks how far the timestamps of a replica's entries may have been ahead of the clock at a recent time
	// of day, in µs. The answer is at least 1.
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

// announce tells the members, at intervals, that a statement is reading a stream as of the snapshot p. The members then
// keep trimmed entries for a while. All members are told, since the read may turn to any of them.
//
// announce does not wait for answers. A member that misses the announcement erases trimmed entries at once, and the
// read then turns to another member.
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

// call calls method on node n, and returns the answer, or zero if there is none. If n is this node, it calls the local
// function that is passed as the parameter here.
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

// confirmDelay gives the replica time to publish a trim before confirmTrim reads its bounds. It also limits the
// number of questions when trims are frequent.
const confirmDelay = 50 * time.Millisecond

// confirmTrim asks a majority for the appends that came before a trim, if the stream has had readers on this node.
// Those readers can then continue even if the majority is lost later: see Pin.Torn.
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

// FirstAt returns the first entry that a pinned stream had at wall, a recent time in µs since 1970. The result
// reflects every trim that was acknowledged by then, and no trim that began later. ok is false unless a majority of
// the members can tell, and the result may then miss some trims.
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

// LeadAt returns how far the timestamps of a pinned stream may have been ahead of the clock at a recent time of day,
// in µs, according to its members.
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

// NoteExpired records that the entries with ids lower than the parameter below are beyond the stream's retention. A
// member calls it before it trims them. The record is kept only in memory, so NoteExpired also tells the other
// members, without waiting for them.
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

// IsExpired reports whether a member has found all entries with ids lower than the parameter below to be beyond their
// retention. The entries may be erased already, so their times and sizes cannot be checked.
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
