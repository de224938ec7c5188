package store

import (
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// stretch is a range of a stream's packs, with their size.
//
// Pebble cannot tell how large a stream is if the stream shares tables with others, because it spreads a table's values
// evenly over the table's keys. A stream of small entries would be charged for the large entries of its neighbor, and
// retention would trim it too far. But each key records the length of its value. The store adds these lengths up once,
// and remembers the sums.
type stretch struct {
	first, last replication.EntryID // the keys of its first and last pack
	plain       uint64
	compressed  uint64 // an estimate; 0 until it is needed
}

func (st *stretch) add(last replication.EntryID, bytes uint64) {
	st.last, st.plain, st.compressed = last, st.plain+bytes, 0
}

// extend adds a pack to the last stretch. It begins a new stretch instead if the last one would exceed max(limit,
// blockBytes).
func extend(all []stretch, last replication.EntryID, bytes, limit uint64) []stretch {
	if n := len(all); n == 0 || all[n-1].plain+bytes > max(blockBytes, limit) {
		all = append(all, stretch{first: last})
	}
	all[len(all)-1].add(last, bytes)
	return all
}

const (
	// stretchesOfStream determines the size of a new stretch, which is the stream's size divided by this number, but
	// at least a block.
	stretchesOfStream = 128
	// keyEffort is the cost of visiting a key, expressed in bytes read.
	keyEffort = 64
)

// sizes holds the stretches of the streams whose size was asked for.
type sizes struct {
	mu sync.Mutex // guards of, and the fields changed and trimmed of its values
	of map[replication.StreamID]*streamSize
}

type streamSize struct {
	// The fields changed and trimmed record what has happened since the last call of sizes.lock.
	changed replication.EntryID // the lowest entry that was written or truncated
	trimmed bool

	mu        sync.Mutex
	stretches []stretch // ascending
	cut       bool      // the first pack may be smaller than was measured, although its key is the same
}

// applied records what c has changed. It must be called after c has become visible.
func (s *sizes) applied(c *format.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Kind == format.DropStream {
		delete(s.of, c.Stream)
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		known := s.of[w.Stream]
		if known == nil {
			continue
		}
		known.trimmed = known.trimmed || w.Below > 0
		if len(w.Entries) > 0 {
			known.changed = min(known.changed, w.Entries[0].ID)
		}
		if w.Truncate && w.Above < format.LastEntryID {
			known.changed = min(known.changed, w.Above+1)
		}
	}
}

// lock locks and returns the stretches of a stream, after dropping those that have changed.
func (s *sizes) lock(stream replication.StreamID) *streamSize {
	s.mu.Lock()
	known := s.of[stream]
	if known == nil {
		known = new(streamSize)
		s.of[stream] = known
	}
	s.mu.Unlock()

	known.mu.Lock()
	s.mu.Lock()
	changed, trimmed := known.changed, known.trimmed
	known.changed, known.trimmed = format.LastEntryID, false
	s.mu.Unlock()
	known.stretches = slices.DeleteFunc(known.stretches, func(st stretch) bool { return st.last >= changed })
	known.cut = known.cut || trimmed
	return known
}

// update removes the stretches that were trimmed, and measures what was appended. The result complete is false if
// measuring would read more bytes than the parameter effort allows.
func (k *streamSize) update(m *sizer, effort int) (complete bool, err error) {
	if err := k.trim(m); err != nil {
		return false, err
	}
	var total uint64
	var next replication.EntryID
	for _, st := range k.stretches {
		total, next = total+st.plain, st.last+1
	}
	err = m.walk(next, format.LastEntryID, func(last replication.EntryID, v pebble.LazyValue) bool {
		k.stretches = extend(k.stretches, last, uint64(v.Len()), total/stretchesOfStream)
		total, effort = total+uint64(v.Len()), effort-keyEffort-len(v.ValueOrHandle)
		return effort > 0
	})
	return effort > 0, err
}

// trim removes the stretches below the stream's first pack, and measures the stretch that contains that pack again.
func (k *streamSize) trim(m *sizer) error {
	first := format.LastEntryID
	if m.it.First() {
		_, first = format.SplitEntryKey(m.it.Key())
	} else if err := m.it.Error(); err != nil {
		return err
	}
	k.stretches = slices.DeleteFunc(k.stretches, func(st stretch) bool { return st.last < first })
	if len(k.stretches) == 0 || k.stretches[0].first >= first && !k.cut {
		return nil
	}
	rest := stretch{first: first}
	err := m.walk(first, k.stretches[0].last, func(last replication.EntryID, v pebble.LazyValue) bool {
		rest.add(last, uint64(v.Len()))
		return true
	})
	if err == nil {
		k.stretches[0], k.cut = rest, false
	}
	return err
}
