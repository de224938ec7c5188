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
		e.renewals.Go(func() { ps.call(e.closing, n, rpc.Reading, ps.serveReading, rpc.Encode(id)) })
	}
}

// call returns the number with which a member answers, or 0. here answers for this node.
func (ps *Pins) call(ctx context.Context, n replication.NodeID, method string, here rpc.Handler, request []byte) uint64 {
	e := ps.engine
	if n == e.cfg.Self {
		answer, _ := here(ctx, request)
		return rpc.Decode[uint64](answer)[0]
	}
	ctx, cancel := context.WithTimeout(ctx, e.Patience.question())
	defer cancel()
	return rpc.CallWord(ctx, e.cfg.Peers, n, method, request)
}

// serveReading answers rpc.Reading.
func (ps *Pins) serveReading(_ context.Context, request []byte) ([]byte, error) {
	ps.noteRead(rpc.Decode[replication.StreamID](request)[0])
	return rpc.Encode(uint64(1)), nil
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
	began, ok := ps.highestAt(ctx, p, rpc.FirstAt, ps.serveFirstAt, wall)
	return replication.EntryID(began), ok
}

// LeadAt returns by how many µs a pinned stream may have been dated ahead at a recent time of day, as far as its members tell.
func (ps *Pins) LeadAt(ctx context.Context, p *Pin, wall int64) int64 {
	lead, _ := ps.highestAt(ctx, p, rpc.LeadAt, ps.serveLeadAt, wall)
	return int64(lead)
}

// serveLeadAt answers rpc.LeadAt.
func (ps *Pins) serveLeadAt(_ context.Context, request []byte) ([]byte, error) {
	w := rpc.Decode[uint64](request)
	return rpc.Encode(uint64(max(1, ps.grace.LeadAt(replication.StreamID(w[0]), int64(w[1])).Microseconds()))), nil
}

// highestAt asks the members about a time of day. It returns the highest answer, and whether a majority has given one above 0.
func (ps *Pins) highestAt(ctx context.Context, p *Pin, method string, here rpc.Handler, wall int64) (highest uint64, ok bool) {
	config, told := ps.engine.newest(p.Stream, p.Config), make(map[replication.NodeID]bool)
	for from, answer := range ps.callAll(ctx, config, method, here, rpc.Encode(uint64(p.Stream), uint64(max(wall, 0)))) {
		highest, told[from] = max(highest, answer), answer > 0
		if config.Majority(func(n replication.NodeID) bool { return told[n] }) {
			return highest, true
		}
	}
	return highest, false
}

// callAll calls all members at once, and yields their answers as they arrive.
func (ps *Pins) callAll(ctx context.Context, config replication.Configuration, method string, here rpc.Handler,
	request []byte) iter.Seq2[replication.NodeID, uint64] {
	type answer struct {
		from replication.NodeID
		word uint64
	}
	return func(yield func(replication.NodeID, uint64) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var asking sync.WaitGroup
		defer asking.Wait()
		defer cancel()
		answers := make(chan answer, len(config.Nodes()))
		for _, n := range config.Nodes() {
			asking.Go(func() { answers <- answer{n, ps.call(ctx, n, method, here, request)} })
		}
		for range config.Nodes() {
			if a := <-answers; !yield(a.from, a.word) {
				return
			}
		}
	}
}

// serveFirstAt answers rpc.FirstAt.
func (ps *Pins) serveFirstAt(_ context.Context, request []byte) ([]byte, error) {
	w := rpc.Decode[uint64](request)
	return rpc.Encode(ps.grace.FirstAt(replication.StreamID(w[0]), int64(w[1]))), nil
}

// NoteExpired is called on a member before it trims a stream by its retention. It also tells the other members, without
// waiting for them, since a restart makes this one forget.
func (ps *Pins) NoteExpired(id replication.StreamID, config replication.Configuration, below replication.EntryID) {
	ps.grace.NoteExpired(id, below)
	e, request := ps.engine, rpc.Encode(uint64(id), uint64(below))
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, n := range config.Nodes() {
		if n != e.cfg.Self && e.closing.Err() == nil {
			e.renewals.Go(func() { ps.call(e.closing, n, rpc.Expired, ps.serveExpired, request) })
		}
	}
}

// IsExpired reports whether a member has found all entries below one to be beyond their retention. Their times and sizes
// cannot tell, since they may be erased.
func (ps *Pins) IsExpired(ctx context.Context, p *Pin, below replication.EntryID) bool {
	for _, expired := range ps.callAll(ctx, ps.engine.newest(p.Stream, p.Config), rpc.Expired, ps.serveExpired, rpc.Encode(p.Stream)) {
		if expired >= uint64(below) {
			return true
		}
	}
	return false
}

// serveExpired answers rpc.Expired.
func (ps *Pins) serveExpired(_ context.Context, request []byte) ([]byte, error) {
	w := rpc.Decode[uint64](request)
	id := replication.StreamID(w[0])
	if p, hosted := ps.engine.node.Progress(id); hosted && len(w) > 1 {
		ps.grace.NoteExpired(id, min(replication.EntryID(w[1]), p.Commit()+1)) // a recovery may give later ids to other entries
	}
	return rpc.Encode(ps.grace.ExpiredBelow(id)), nil
}
