package store

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// openPacks holds the newest entries and the commit of each stream, which are in the journal but not yet in Pebble.
// Pebble's cost is per key, and with many streams a batch has only one entry for each stream. So appends are
// collected here until they fill a pack.
//
// The entries of an open pack have higher ids than all entries that Pebble has of the same stream. Any write other than
// an append first closes the pack, which moves its entries to Pebble. So Pebble always has a stream as it was at some
// earlier time, and the code that deletes, reclaims and salvages needs to know nothing of open packs.
//
// Only the holder of Store.writing changes open packs, so it reads them without mu.
type openPacks struct {
	mu sync.Mutex // guards of, and its packs
	of map[replication.StreamID]*openPack

	entries []replication.Entry // empty; kept for its memory
}

func newOpenPacks() *openPacks { return &openPacks{of: make(map[replication.StreamID]*openPack)} }

type openPack struct {
	format.Pack
	commit replication.EntryID // 0 if Pebble has the newest
	shared bool                // a reader may still be using the pack's memory
	added  int                 // bytes since the last checkpoint
}

// isAppend reports whether w has only consecutive entries and a commit.
func isAppend(w *replication.Write) bool {
	return w.State == nil && !w.Truncate && w.Below == 0 && format.IsConsecutive(w.Entries)
}

func valueBytes(entries []replication.Entry) (bytes int) {
	for i := range entries {
		bytes += format.EntryValueSize(&entries[i])
	}
	return bytes
}

// fullAt returns the size up to which p takes further appends. For the first pack after a checkpoint, that size
// differs between streams. The streams of a partitioned log grow in step, so with equal sizes one batch would close
// all their packs, on every node at once.
func (p *openPack) fullAt(stream replication.StreamID) int {
	if p.added > len(p.Body) {
		return format.PackBytes
	}
	return format.PackBytes - int(stream%16)*(format.PackBytes/48)
}

// add adds an append to the open pack of its stream. It returns false if the entries do not continue that pack, or do
// not fit. A new pack must begin above the last stored entry, which the callback returns.
func (o *openPacks) add(w *replication.Write, stored func(replication.StreamID) replication.EntryID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	p, bytes := o.of[w.Stream], valueBytes(w.Entries)
	if p == nil {
		p = new(openPack)
		o.of[w.Stream] = p
	}
	switch size := len(p.Body) + bytes; {
	case bytes == 0:
	case p.Count > 0 && size > p.fullAt(w.Stream):
		return false
	case size > format.PackBytes, p.Count > 0 && w.Entries[0].ID != p.Last+1, p.Count == 0 && w.Entries[0].ID <= stored(w.Stream):
		return false
	case size > cap(p.Body):
		p.Body = append(make([]byte, 0, min(max(size, 2*p.added), format.PackBytes)), p.Body...)
	}
	for i := range w.Entries {
		p.Body = format.AppendEntry(p.Body, &w.Entries[i])
		p.Ends = binary.LittleEndian.AppendUint32(p.Ends, uint32(len(p.Body)))
		p.Last = w.Entries[i].ID
	}
	p.Count += len(w.Entries)
	p.added += bytes
	if w.Commit != 0 {
		p.commit = w.Commit
	}
	return true
}

// close passes the content of a stream's pack to the function write, and then empties the pack. In between, readers
// see the same entries in both places.
func (o *openPacks) close(stream replication.StreamID, write func(replication.Write) error) error {
	p := o.of[stream]
	if p == nil || p.Count == 0 && p.commit == 0 {
		return nil
	}
	o.entries = slices.Grow(o.entries, p.Count)
	entries := o.entries[:p.Count]
	defer clear(entries)
	for i := range entries {
		if err := format.DecodeEntry(&entries[i], p.First()+replication.EntryID(i), p.Body[p.End(i-1):p.End(i)]); err != nil {
			return err
		}
	}
	if err := write(replication.Write{Stream: stream, Entries: entries, Commit: p.commit}); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if p.shared {
		p.Pack = format.Pack{}
	}
	*p = openPack{Pack: format.Pack{Ends: p.Ends[:0], Body: p.Body[:0]}, added: p.added}
	return nil
}

// release frees the memory of a pack that a checkpoint has closed, unless its stream is busy enough to fill packs.
func (o *openPacks) release(stream replication.StreamID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if p := o.of[stream]; p.added >= format.PackBytes {
		p.added = 0
		return
	}
	delete(o.of, stream)
}

// streams lists the streams that may have an open pack, in ascending order.
func (o *openPacks) streams() []replication.StreamID {
	o.mu.Lock()
	streams := slices.Collect(maps.Keys(o.of))
	o.mu.Unlock()
	slices.Sort(streams)
	return streams
}

// commitOf returns the commit of a stream, or 0 if Pebble has the newest.
func (o *openPacks) commitOf(stream replication.StreamID) replication.EntryID {
	o.mu.Lock()
	defer o.mu.Unlock()
	if p := o.of[stream]; p != nil {
		return p.commit
	}
	return 0
}

// snapshot returns the open pack of a stream if that pack begins at or below the entry id last, and otherwise an empty
// pack. It calls the function view under the same lock, so that the caller can open a Pebble iterator that matches the
// pack.
func (o *openPacks) snapshot(stream replication.StreamID, last replication.EntryID, view func()) format.Pack {
	o.mu.Lock()
	defer o.mu.Unlock()
	view()
	p := o.of[stream]
	if p == nil || p.Count == 0 || p.First() > last {
		return format.Pack{}
	}
	p.shared = true
	return p.Pack
}
