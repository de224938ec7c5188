package archive

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/archive/archivetest"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// bare is a Service without a cluster, and its store.
type bare struct {
	*testing.T
	*Service
	store archivetest.Store
}

func withBare(t *testing.T, cacheBytes int64, test func(*bare)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bare{T: t, Service: &Service{cache: newCache(cacheBytes), cfg: Config{PageObjects: 2}}}
		defer b.Close()
		test(b)
	})
}

func (b *bare) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// write archives a history of a stream. Each entry has 1,000 bytes, and a frame of its own.
func (b *bare) write(id replication.StreamID, history, objects, entriesEach int) (st *Stream, m object.Manifest) {
	st = &Stream{Desc: state.Desc{ID: id}, Folder: Root{Store: counted{&b.store, &b.Traffic}}.Folder(id)}
	x := state.Extent{First: 1}
	for range objects {
		w := object.NewWriter(object.Header{Stream: id, Prev: x.Head, Before: object.Mark{Position: x.Last.Position}}, 1)
		for range entriesEach {
			e := replication.Entry{ID: x.Last.ID + 1, GroupEnd: true, Data: fmt.Appendf(nil, "%1000d", history)}
			e.Seal(x.Last.Chain)
			b.must(w.Add(&e))
			x.Last.Position = e.Position()
		}
		n, data := w.Finish()
		b.must(st.Folder.Put(b.Context(), n, data))
		m, x.Head = append(m, n), n.Sum
	}
	st.Archived = &state.Archived{Extent: x}
	return st, m
}

// Scans that share a small cache download each frame once, although some are much faster than others, and still read ahead.
func TestScansShareCache(t *testing.T) {
	const scans, entries, cacheBytes, delay = 12, 200, 256 << 10, 100 * time.Millisecond
	withBare(t, cacheBytes, func(b *bare) {
		var streams []*Stream
		for id := range replication.StreamID(scans) {
			st, _ := b.write(id, 0, 10, entries/10)
			streams = append(streams, st)
		}
		b.store.Delay.Store(int64(delay))
		took := make(chan time.Duration, scans)
		for i, st := range streams {
			go func() {
				s, began := b.Scan(st.ID).(*scan), time.Now()
				defer s.Close()
				for id := replication.EntryID(1); id <= entries; id++ {
					got, err := s.read(b.Context(), reader{Service: b.Service, stream: st}, engine.ArchiveRun{From: id, To: entries})
					if err != nil || got[0].ID != id || b.CachedBytes() > cacheBytes {
						b.Errorf("entry %d: %v, with %d bytes in the cache", id, err, b.CachedBytes())
					}
					<-time.After(time.Duration(i%2) * time.Second)
				}
				took <- time.Since(began)
			}()
		}
		// The scheduler decides which scans get their windows first, so the slowest of the fast scans varies widely.
		for i := range scans {
			if d := <-took; (i < scans/4 && d > entries*delay/4) || (i < scans/2 && d > entries*delay/2) {
				b.Errorf("a fast scan takes %v", d)
			}
		}
		if read, written := b.Traffic.BytesRead.Load(), b.Traffic.BytesWritten.Load(); read > written*101/100 {
			b.Errorf("%d bytes were read for %d", read, written)
		}
	})
}

// The pages of another history must not lead to its objects, which have the same ids.
func TestPagesOfAnotherHistory(t *testing.T) {
	for _, objects := range []int{4, 5} {
		withBare(t, 1<<20, func(b *bare) {
			st, own := b.write(1, 0, objects, 1)
			_, other := b.write(1, 1, objects, 1)
			first := other[:2].PageAfter(object.Name{})
			b.must(st.Folder.putPage(b.Context(), first, other[:2]))
			b.must(st.Folder.putPage(b.Context(), other[2:4].PageAfter(first), other[2:4]))
			if m, err := b.Manifest(b.Context(), st, SpanOf(st.Extent())); err != nil || !slices.Equal(m, own) {
				b.Errorf("the objects are %v, %v; want %v", m, err, own)
			}
		})
	}
}
