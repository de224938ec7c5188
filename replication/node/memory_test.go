package node_test

import (
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// memory is a Storage without a disk. A test can delay its syncs or make them fail.
type memory struct {
	mu       sync.Mutex // guards the rest
	streams  map[replication.StreamID]*stored
	applies  []applied
	applyErr error
	waitErr  error
	hold     chan struct{} // if not nil: Wait returns when it is closed
	syncTime time.Duration // how long each Wait takes
	forget   bool          // keep no entries, so that a benchmark does not fill the memory
	space    node.Space
	fills    bool // entries take twice their size from space.Free
	looks    int  // calls of CheckSpace
}

func (m *memory) CheckSpace() node.Space {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.looks++
	return m.space
}

func (m *memory) Space() node.Space {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.space
}

// setSpace changes how much room there is.
func (m *memory) setSpace(room node.Room) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.space = node.Space{Free: 1 << 30, Reserve: 64 << 20, Room: room}
}

// stored is the durable state of a replica.
type stored struct {
	state   replication.State
	commit  replication.EntryID
	entries []replication.Entry // ascending
}

// applied describes one Apply.
type applied struct {
	writes  int
	sync    bool
	streams []replication.StreamID // of the writes
}

func newMemory() *memory {
	return &memory{streams: make(map[replication.StreamID]*stored)}
}

func (m *memory) Streams() ([]replication.StreamID, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var ids []replication.StreamID
	for id := range m.streams {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids, nil
}

func (m *memory) Load(id replication.StreamID) (l replication.Loaded, ok bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.streams[id]
	if s == nil {
		return replication.Loaded{}, false, nil
	}
	l = replication.Loaded{State: s.state, Commit: s.commit}
	if n := len(s.entries); n > 0 {
		l.Tail = &s.entries[n-1]
	}
	return l, true, nil
}

func (m *memory) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.applyErr != nil {
		return nil, m.applyErr
	}
	a := applied{writes: len(writes), sync: sync}
	for i := range writes {
		a.streams = append(a.streams, writes[i].Stream)
	}
	m.applies = append(m.applies, a)
	for i := range writes {
		m.applyLocked(&writes[i])
	}
	return &memoryPending{memory: m, hold: m.hold, takes: m.syncTime}, nil
}

func (m *memory) applyLocked(w *replication.Write) {
	s := m.streams[w.Stream]
	if s == nil {
		s = &stored{}
		m.streams[w.Stream] = s
	}
	if w.State != nil {
		s.state = *w.State
	}
	if w.Truncate {
		at, _ := s.find(w.Above + 1)
		s.entries = s.entries[:at:at]
	}
	if w.Below > 0 {
		at, _ := s.find(w.Below)
		s.entries = s.entries[at:]
	}
	for i := 0; m.fills && i < len(w.Entries); i++ {
		m.space.Free -= min(m.space.Free, 2*uint64(w.Entries[i].Size()))
	}
	if len(w.Entries) > 0 && !m.forget {
		at, _ := s.find(w.Entries[0].ID)
		s.entries = slices.Insert(s.entries, at, w.Entries...)
	}
	s.commit = max(s.commit, w.Commit)
}

// find returns the index of entry id, or the place where it would be.
func (s *stored) find(id replication.EntryID) (int, bool) {
	if n := len(s.entries); n == 0 || s.entries[n-1].ID < id {
		return n, false
	}
	return slices.BinarySearchFunc(s.entries, id, func(e replication.Entry, id replication.EntryID) int {
		return int(e.ID) - int(id)
	})
}

func (m *memory) Read(r replication.Read) replication.ReadDone {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.streams[r.Stream]
	if s == nil {
		return replication.ReadDone{Ref: r.Ref, Err: node.ErrDamaged}
	}
	to, ok := s.find(r.To)
	if !ok {
		return replication.ReadDone{Ref: r.Ref, Err: node.ErrDamaged}
	}
	from, bytes := to, s.entries[to].Size()
	for from > 0 && s.entries[from-1].ID >= r.From && s.entries[from-1].ID == s.entries[from].ID-1 &&
		bytes+s.entries[from-1].Size() <= r.MaxBytes {
		from--
		bytes += s.entries[from].Size()
	}
	done := replication.ReadDone{Ref: r.Ref, Entries: slices.Clone(s.entries[from : to+1])}
	done.Prev, done.PrevAt = s.before(from)
	return done
}

// before returns the position before the entry at index i.
func (s *stored) before(i int) (replication.Position, int64) {
	id := s.entries[i].ID - 1
	if i > 0 && s.entries[i-1].ID == id {
		return s.entries[i-1].Position(), s.entries[i-1].AppendedAt
	}
	for _, g := range s.state.Gaps {
		if g.Hi == id {
			return replication.Position{ID: id, Chain: g.HiChain}, g.HiAt
		}
	}
	return s.state.Base, s.state.BaseAt
}

// Scan only ascends.
func (m *memory) Scan(r node.ScanRequest) node.Scanner {
	all := m.entries(r.Stream, r.To)
	return &memoryScanner{rest: slices.DeleteFunc(all, func(e replication.Entry) bool { return e.ID < r.From })}
}

type memoryScanner struct {
	rest  []replication.Entry
	entry replication.Entry
	err   error
}

func (s *memoryScanner) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.entry, s.rest = s.rest[0], s.rest[1:]
	if s.entry.Check() != nil {
		s.rest, s.err = nil, node.ErrDamaged
	}
	return s.err == nil
}

func (s *memoryScanner) Entry() *replication.Entry { return &s.entry }
func (s *memoryScanner) Err() error                { return s.err }
func (s *memoryScanner) Close() error              { return nil }

func (m *memory) Drop(id replication.StreamID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.streams, id)
	return nil
}

// failApply makes the next Apply fail, and all later ones.
func (m *memory) failApply(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applyErr = err
}

// failWait makes every Wait fail that has not returned yet.
func (m *memory) failWait(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waitErr = err
}

// holdSyncs delays the syncs of all later writes until release is called.
func (m *memory) holdSyncs() (release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hold := make(chan struct{})
	m.hold = hold
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.hold = nil
		close(hold)
	})
}

// entries returns the stored entries of a stream, up to the stored commit or to.
func (m *memory) entries(id replication.StreamID, to replication.EntryID) []replication.Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.streams[id]
	if s == nil {
		return nil
	}
	at, _ := s.find(to + 1)
	return slices.Clone(s.entries[:at])
}

func (m *memory) appliedSoFar() []applied {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.applies)
}

type memoryPending struct {
	memory *memory
	hold   chan struct{}
	takes  time.Duration
}

func (p *memoryPending) Wait() error {
	time.Sleep(p.takes)
	if p.hold != nil {
		<-p.hold
	}
	p.memory.mu.Lock()
	defer p.memory.mu.Unlock()
	return p.memory.waitErr
}
