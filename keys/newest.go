package keys

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/idle"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const (
	// newestBatches is the most batches of unindexed entries whose values are kept in memory. If an index is further
	// behind, look-ups scan those entries.
	newestBatches = 4
	// newestLifetime is how long the values stay in memory. After that, the next look-up reads the unindexed entries
	// again.
	newestLifetime = 10 * time.Second
	// windowOverhead is about the memory of a window and its timer, without its values.
	windowOverhead = 512
	// noHash differs from every hash, whose low bits are zero.
	noHash segment.Hash = 1
)

// newest caches the index values of the committed entries that are not in a segment yet, so that look-ups do not have
// to read those entries again and again. Look-ups fill the cache, so it is empty for a stream without readers. Like a
// segment, the cache yields only candidates: entries that may match. The look-up still reads each candidate from the
// log, so it notices trims as a scan does.
type newest struct {
	now atomic.Pointer[window] // nil while no memory is reserved

	mu sync.Mutex // is held while the window grows; guards what follows
	// reserved is this cache's part of Index.newestBytes. Unless it is 0, a call of forgetNewest is scheduled.
	reserved  int64
	evaluator idle.Buffer[Evaluator]
}

// window holds the values of a range of consecutive entries. It never changes, but the next window may share its
// arrays.
type window struct {
	edition node.Edition
	covered span
	hashes  []segment.Hash  // the hash of each entry
	values  []segment.Value // the value of each entry, if the index stores ranks for range searches
	// The entries from the id rising to the end of the window all have ranks, and those ranks rise strictly. The id may lie
	// before the window. It lies behind the window if the last entry has no rank.
	rising replication.EntryID
}

var noWindow = window{covered: span{1, 0}}

// window returns the values of the last committed entries. The result may be empty, or may not overlap the span
// wanted. The parameter indexed is the range that the segments cover. The method never waits for another look-up, and
// never fails.
func (s *stream) window(ctx context.Context, req *engine.ReadRequest, indexed, wanted span) window {
	d := s.plain.Load()
	replica, hosted := s.index.cfg.Engine.Progress(s.id)
	if d == nil || !hosted {
		return noWindow
	}
	edition, commit := replica.Edition(), replica.Commit()
	// A segment's summary describes a block of d.Summarized entries as a whole, so a search for the latest rows would
	// get the entire last block as candidates. To avoid that, the window covers at least that many entries, even if
	// they are in a segment.
	low := min(indexed.high, commit-min(commit, replication.EntryID(d.Summarized))) + 1
	needed := span{max(low, replica.First()), commit}
	if wanted.within(needed).empty() || needed.len() > newestBatches*s.index.cfg.Batch {
		return noWindow
	}
	n := &s.newest
	if w := n.from(edition, needed.low); w.covered.high >= min(wanted.high, commit) || !n.mu.TryLock() {
		return w
	}
	defer n.mu.Unlock()
	w := n.from(edition, needed.low)
	if !s.reserveLocked(windowBytes(needed.len(), d)) {
		return w
	}
	var evaluate Evaluator
	n.evaluator.Take(&evaluate)
	if evaluate == nil {
		evaluate = d.NewEvaluator(s.index.closing)
	}
	// Setting Follow keeps the picker from yielding to appends. This goroutine holds n.mu, so while the picker yielded,
	// no other look-up could extend the window, and they would have to scan.
	picker := engine.NewPicker(s.index.cfg.Engine, engine.ReadRequest{Stream: s.id, Memory: req.Memory, Follow: true})
	w.extend(ctx, &picker, evaluate, commit, d.Summarized > 0)
	n.evaluator.Put(&evaluate)
	n.now.Store(new(w))
	return w
}

// windowBytes returns the most memory that a window with the given number of entries can take. It allows for append
// having doubled the window's arrays.
func windowBytes(entries int, d *Definition) int64 {
	each := unsafe.Sizeof(noHash)
	if d.Summarized > 0 {
		each += unsafe.Sizeof(segment.Value{})
	}
	return windowOverhead + 2*int64(entries)*int64(each)
}

// reserveLocked tries to reserve memory for a window of the given size, and reports whether it has succeeded. The
// reservation lasts until forgetNewest.
func (s *stream) reserveLocked(bytes int64) bool {
	n, all := &s.newest, &s.index.newestBytes
	more := bytes - n.reserved
	if more <= 0 {
		return true
	}
	if all.Add(more) > int64(s.index.cfg.NewestBytes) {
		all.Add(-more)
		return false
	}
	if n.reserved == 0 {
		time.AfterFunc(newestLifetime, s.forgetNewest)
	}
	n.reserved = bytes
	return true
}

func (s *stream) forgetNewest() {
	n := &s.newest
	n.mu.Lock()
	defer n.mu.Unlock()
	s.index.newestBytes.Add(-n.reserved)
	n.reserved = 0
	n.now.Store(nil)
}

// from returns the current window without the entries below low. If there is no usable window, it returns an empty
// one that begins at low.
func (n *newest) from(edition node.Edition, low replication.EntryID) window {
	w := n.now.Load()
	if w == nil || w.edition != edition || low > w.covered.high {
		return window{edition: edition, covered: span{low, low - 1}, rising: low}
	}
	low = max(low, w.covered.low) // another look-up may have seen a later segment
	old := int(low - w.covered.low)
	return window{edition, span{low, w.covered.high}, w.hashes[old:], w.values[min(old, len(w.values)):], w.rising}
}

// extend adds entries to the window, up to the id that the parameter to gives. An entry that the picker cannot read is
// recorded as failed, which makes it a candidate of every look-up.
func (w *window) extend(ctx context.Context, picker *engine.Picker, evaluate Evaluator, to replication.EntryID, ranks bool) {
	var ids []replication.EntryID
	for id := w.covered.high + 1; id <= to; id++ {
		ids = append(ids, id)
	}
	for len(ids) > 0 && ctx.Err() == nil {
		entries := picker.Pick(ctx, ids)
		if len(entries) == 0 {
			w.add(&segment.Value{Failed: true}, ranks)
		}
		for i := range entries {
			var v segment.Value
			evaluate(&entries[i], &v)
			w.add(&v, ranks)
		}
		ids = ids[max(len(entries), 1):]
	}
}

func (w *window) add(v *segment.Value, ranks bool) {
	hash := noHash
	if v.Failed {
		hash = segment.FailedHash
	} else if v.HasHash {
		hash = v.Hash
	}
	w.covered.high++
	w.hashes = append(w.hashes, hash)
	if !ranks {
		return
	}
	if !v.HasRank || v.Failed {
		w.rising = w.covered.high + 1
	} else if last := len(w.values) - 1; last < 0 || v.Rank.Compare(w.values[last].Rank) <= 0 {
		w.rising = w.covered.high
	}
	w.values = append(w.values, *v)
}

// appendHashed appends to ids the entries that may have one of the hashes, in ascending order. It considers only the
// entries in the span among. The list of hashes should be short.
func (w *window) appendHashed(ids []replication.EntryID, hashes []segment.Hash, among span) []replication.EntryID {
	for i, h := range w.hashes[among.low-w.covered.low:][:among.len()] {
		if h == segment.FailedHash || slices.Contains(hashes, h) {
			ids = append(ids, among.low+replication.EntryID(i))
		}
	}
	return ids
}

// answers reports whether a window can find the candidates of a filter of the kind Equal or Within.
func (w *window) answers(f *Filter) bool {
	return !w.covered.empty() && (f.Kind == Equal || len(w.values) > 0)
}

// find returns the candidates of a filter of the kind Equal or Within. The span among must lie within the window.
func (w *window) find(f *Filter, among span) (found []span) {
	if among.empty() {
		return nil
	}
	if f.Kind == Equal {
		return appendSingles(nil, w.appendHashed(nil, f.Hashes, among))
	}
	for id := among.low; id <= among.high; id++ {
		if v := &w.values[id-w.covered.low]; !v.Failed && !f.Range.Has(v) {
			continue
		}
		if last := len(found) - 1; last >= 0 && found[last].high+1 == id {
			found[last].high = id
		} else {
			found = append(found, span{id, id})
		}
	}
	return found
}
