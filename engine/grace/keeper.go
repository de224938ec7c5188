package grace

import (
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// NoteEvery is how often a reader has to call NoteRead.
const NoteEvery = time.Minute

// DefaultPeriod lets a transaction of ten minutes read everything that it has pinned. It includes a margin for two
// reasons. An entry is erased together with its run, which can be up to runSpan early. And a member may apply a trim
// before a reader hears of it.
const DefaultPeriod = 10*time.Minute + 30*time.Second

// Config configures a Keeper. All fields are required.
type Config struct {
	Storage node.Storage
	Clock   node.Clock
	Period  time.Duration                     // the longest time for which entries stay hidden
	Owner   func(replication.StreamID) uint32 // the role whose cap applies
	OnTrim  func(replication.StreamID)        // called for each trim; must not block
}

// Keeper wraps a node's storage, and delays the deletion of trimmed entries. The replicas use it in place of the
// storage. Any goroutine may call the methods that it adds.
type Keeper struct {
	node.Storage
	cfg  Config
	wake chan struct{} // capacity 1: makes Run look at the streams

	// writing is a lock that is held for each change of the storage, which may wait for the disk. It keeps the erasure
	// of entries from being written before the trim that hid them. It also keeps an erasure for a dropped replica from
	// hitting a new replica of the same stream.
	writing chan struct{}

	mu      sync.Mutex // guards the rest
	streams map[replication.StreamID]*stream
	hidden  map[replication.StreamID][]run // ascending and adjacent; never empty.
}

// stream is what a Keeper remembers of a replica.
type stream struct {
	readUntil replication.Time // trims hide entries until then
	history   history
	ahead     ahead
	expired   replication.EntryID // see NoteExpired
}

// run is a range of entries, from..below-1, that were hidden at about the same time.
type run struct {
	from, below replication.EntryID
	since       replication.Time
	bytes       uint64
	measured    bool
	unread      bool // the stream had no readers when they were trimmed: see firstReaderWait
	stuck       bool // they are due, but the disk is cramped and they share a pack with entries that are not
}

// runSpan is how long a run stays open, so that the entries of later trims are added to it. It bounds the memory for a
// stream that is trimmed all the time.
const runSpan = 10 * time.Second

// firstReaderWait is how long the trimmed entries of a stream without readers stay hidden. A reader that this node does
// not know of yet may still need them. The message that announces the reader may be on its way, or the reader's
// transaction may have begun with another stream. For example, pg_dump names all its streams within seconds, but one
// after another, and does not repeat a transaction that fails.
const firstReaderWait = 10 * time.Second

// New returns a Keeper. Run must be running while it is used.
func New(cfg Config) *Keeper {
	return &Keeper{Storage: cfg.Storage, cfg: cfg, wake: make(chan struct{}, 1), writing: make(chan struct{}, 1),
		streams: make(map[replication.StreamID]*stream), hidden: make(map[replication.StreamID][]run)}
}

func (k *Keeper) lockWriting()   { k.writing <- struct{}{} }
func (k *Keeper) unlockWriting() { <-k.writing }

func (k *Keeper) streamLocked(id replication.StreamID) *stream {
	if k.streams[id] == nil {
		k.streams[id] = new(stream)
	}
	return k.streams[id]
}

// NoteRead says that a statement reads a stream of which this node has a replica.
func (k *Keeper) NoteRead(id replication.StreamID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.streamLocked(id).readUntil = k.cfg.Clock.Now().Add(k.cfg.Period + NoteEvery)
}

// MaybeHidden returns the hidden entries of a stream, from..below-1.
func (k *Keeper) MaybeHidden(id replication.StreamID) (from, below replication.EntryID, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	runs := k.hidden[id]
	if runs == nil {
		return 0, 0, false
	}
	return runs[0].from, runs[len(runs)-1].below, true
}

// Apply implements node.Storage. If a write has a deletion that must be delayed, Apply removes that deletion from the
// write.
func (k *Keeper) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	k.lockWriting()
	defer k.unlockWriting()
	wall := k.cfg.Clock.Wall()
	for i := range writes {
		w := &writes[i]
		if n := len(w.Entries); n > 0 {
			k.noteDate(w.Stream, &w.Entries[n-1], wall)
		}
		if w.Below > 0 {
			k.cfg.OnTrim(w.Stream)
		}
		if w.State != nil && k.hides(w) {
			w.Below = 0
		}
	}
	return k.Storage.Apply(writes, sync)
}

// hides records a write that contains a state, and reports whether the write is a trim that only hides its entries
// (G1).
func (k *Keeper) hides(w *replication.Write) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, now := k.streamLocked(w.Stream), k.cfg.Clock.Now()
	from := s.history.first()
	s.history.note(w.State, k.cfg.Clock.Wall())
	if w.Below == 0 {
		return false
	}
	if space := k.Space(); !w.Intact || nodeCap(space) == 0 && !space.Cramped {
		delete(k.hidden, w.Stream)
		return false
	}
	runs, unread, span := k.hidden[w.Stream], now >= s.readUntil, runSpan
	if unread { // the run must not expire much earlier than this trim would
		span = sweepEvery
	}
	if n := len(runs); n > 0 && now.Sub(runs[n-1].since) < span {
		runs[n-1].below, runs[n-1].measured, runs[n-1].stuck = w.Below, false, false
	} else {
		k.hidden[w.Stream] = append(runs, run{from: from, below: w.Below, since: now, unread: unread})
	}
	k.signal()
	return true
}

// Drop implements node.Storage.
func (k *Keeper) Drop(id replication.StreamID) error {
	k.lockWriting()
	defer k.unlockWriting()
	k.mu.Lock()
	delete(k.streams, id)
	delete(k.hidden, id)
	k.mu.Unlock()
	return k.Storage.Drop(id)
}

// Load implements node.Storage. The first load of a replica finds the hidden entries that were left on the disk before
// the node restarted (G4).
func (k *Keeper) Load(id replication.StreamID) (replication.Loaded, bool, error) {
	l, ok, err := k.Storage.Load(id)
	if l.Tail != nil && l.Tail.ID < l.State.First {
		l.Tail = nil
	}
	adopted := ok && k.adopt(id, &l.State)
	if adopted && l.Tail != nil {
		k.noteStored(id, l.Tail)
	}
	if adopted && k.hasBelow(id, l.State.First) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.hidden[id] = []run{{from: l.State.First, below: l.State.First, since: k.cfg.Clock.Now().Add(-k.cfg.Period)}}
		k.signal()
	}
	return l, ok, err
}

// adopt starts to track a replica, unless the Keeper already knows it. It returns true if it did, which means that
// the replica was stored before the node's start.
func (k *Keeper) adopt(id replication.StreamID, state *replication.State) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.streams[id] != nil {
		return false
	}
	k.streamLocked(id).history.note(state, k.cfg.Clock.Wall())
	return true
}

// hasBelow reports whether entries below first may be stored.
func (k *Keeper) hasBelow(id replication.StreamID, first replication.EntryID) bool {
	if first <= 1 {
		return false
	}
	_, found, err := node.FirstPosition(k.Scan(node.ScanRequest{Stream: id, From: 1, To: first - 1, NoData: true}))
	return found || err != nil
}
