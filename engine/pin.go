package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/engine/grace"
	"github.com/walle-log/walle/replication"
)

// Pin is a snapshot of a stream for a reader. Entries never change, so the snapshot is just a first entry, a last
// entry, and the history that they belong to. A read through a pin returns exactly these entries, or fails:
//
//   - After a trim it reads the entries that the trim has only hidden (package grace), or that are still in the archive.
//     Once they are erased, it fails with KindTrimmed.
//   - After a recovery it fails with KindRecovered, because the same ids may mean other entries.
//
// A pin holds no resources. It may be copied, and must not change while a read uses it.
type Pin struct {
	Stream replication.StreamID
	Config replication.Configuration
	End

	// Torn says that the bounds may show a trim but miss the appends before it. Those appends may hold a summary that
	// replaces the trimmed entries. A pin is torn if the node has heard of the trim, no majority has answered since,
	// and the trimmed entries are erased. Only reads with an explicit lower bound are correct then.
	Torn bool

	history *readHistory // nil if it does not matter
	archive PastArchive  // nil if there is none
}

// Check fails if this node knows that the stream was recovered since it was pinned. Call it after a read. p may be nil.
func (p *Pin) Check() error {
	if p != nil && p.history != nil && p.history.ended.Load() {
		return p.errRecovered()
	}
	return nil
}

func (p *Pin) errRecovered() error { return &Error{Op: "read", Stream: p.Stream, Kind: KindRecovered} }

// has reports whether an entry is pinned. p may be nil.
func (p *Pin) has(id replication.EntryID) bool { return p != nil && p.First <= id && id <= p.Commit }

// Pins makes the pins of a node. Any goroutine may call it.
type Pins struct {
	engine  *Engine
	grace   *grace.Keeper
	owner   atomic.Pointer[func(replication.StreamID) uint32]
	streams sync.Map      // of replication.StreamID to *readHistory, for those that were pinned since their last recovery
	news    chan struct{} // see Recoveries; Engine.mu guards it
}

// readHistory stands for the life of a stream between two recoveries. All pins of that period share it.
type readHistory struct {
	ended      atomic.Bool
	confirming atomic.Bool // see confirmTrim

	// Engine.mu guards these.
	toldUntil replication.Time          // until when the members need no new announcement
	told      replication.Configuration // the members that were told
}

func newPins(c *Config) *Pins {
	ps := &Pins{news: make(chan struct{})}
	ps.UseOwners(func(replication.StreamID) uint32 { return 0 })
	ps.grace = grace.New(grace.Config{Storage: c.Storage, Clock: c.Clock, Period: cmp.Or(c.Grace, grace.DefaultPeriod),
		OnTrim: ps.confirmTrim, Owner: func(id replication.StreamID) uint32 { return (*ps.owner.Load())(id) }})
	return ps
}

// UseOwners sets the function that returns a stream's owner. Each owner has its own cap on hidden bytes.
func (ps *Pins) UseOwners(of func(replication.StreamID) uint32) { ps.owner.Store(&of) }

// Begin returns a pin without bounds. The caller then finds the bounds, and passes them to Fix. Because the pin
// exists first, it notices any trim or recovery that the bounds do not show.
func (ps *Pins) Begin(id replication.StreamID, config replication.Configuration) *Pin {
	p := ps.beginHere(id, config)
	if a := ps.engine.Tiers.of(id); a != nil {
		p.archive = a.AsOfNow()
	}
	ps.announce(p)
	return p
}

func (ps *Pins) beginHere(id replication.StreamID, config replication.Configuration) *Pin {
	h, ok := ps.streams.Load(id)
	if !ok {
		h, _ = ps.streams.LoadOrStore(id, new(readHistory))
	}
	ps.noteRead(id)
	return &Pin{Stream: id, Config: config, history: h.(*readHistory)}
}

// Fix gives a pin its bounds. If the bounds show a trim that no majority has confirmed, the pin begins before that
// trim. If the trimmed entries are already erased, the pin is Torn instead.
func (ps *Pins) Fix(p *Pin, end End) {
	p.End = end
	if end.Confirmed || end.First <= 1 {
		return
	}
	ps.engine.mu.Lock()
	known := ps.engine.cache[p.Stream]
	ps.engine.mu.Unlock()
	switch confirmed := max(known.first, 1); {
	case !known.unanswered || end.First <= confirmed:
	case ps.Oldest(p.Stream, end.First) <= confirmed:
		p.First = confirmed
	default:
		p.Torn = true
	}
}

// Known returns what earlier questions to a majority prove about a pin, as two wall-clock times. The pin shows no trim
// that was made after the time trimmed. It shows all appends and trims that were acknowledged before the time complete.
func (ps *Pins) Known(p *Pin) (trimmed, complete int64) {
	e := ps.engine
	e.mu.Lock()
	c := e.cache[p.Stream]
	e.mu.Unlock()
	if p.First > max(c.first, 1) {
		trimmed = e.cfg.Clock.Wall()
	} else if p.First > 1 {
		trimmed = c.firstSince
	}
	if now, _ := e.Known(p.Stream); now.Commit <= p.Commit && now.First <= p.First {
		// Otherwise the question is newer than p.
		complete = c.askedAt
	}
	return trimmed, complete
}

// Take pins the entries that a read finds now, according to Engine.Readable.
func (ps *Pins) Take(ctx context.Context, req ReadRequest) (p *Pin, err error) {
	switch {
	case req.Aside: // such a copy never changes
		p = &Pin{Stream: req.Stream, Config: req.Config}
	case req.Local:
		p = ps.beginHere(req.Stream, req.Config)
	default:
		p = ps.Begin(req.Stream, req.Config)
	}
	p.Bounds, err = ps.engine.Readable(ctx, req)
	return p, err
}

// ForPeer returns a pin for entries that another node has pinned. That node checks that the stream was not recovered
// meanwhile.
func (ps *Pins) ForPeer(id replication.StreamID, from, to replication.EntryID) *Pin {
	return &Pin{Stream: id, End: End{Bounds: Bounds{First: from, Commit: to}}}
}

// Oldest returns the lowest entry of a stream that is still readable on this node. It returns first, or a lower id if
// the node still keeps trimmed entries (package grace).
func (ps *Pins) Oldest(id replication.StreamID, first replication.EntryID) replication.EntryID {
	if from, _, ok := ps.grace.MaybeHidden(id); ok {
		return min(from, first)
	}
	return first
}

// Recoveries returns a channel that is closed when the next pinned stream is recovered.
func (ps *Pins) Recoveries() <-chan struct{} {
	ps.engine.mu.Lock()
	defer ps.engine.mu.Unlock()
	return ps.news
}

// recoveredLocked ends the pins of a stream.
func (ps *Pins) recoveredLocked(id replication.StreamID) {
	if h, ok := ps.streams.LoadAndDelete(id); ok {
		h.(*readHistory).ended.Store(true)
		close(ps.news)
		ps.news = make(chan struct{})
	}
}
