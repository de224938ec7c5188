package fanout

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// fedScan returns the pages that the test sends. An empty page makes it fail.
type fedScan struct {
	engine.Scanner
	commit replication.EntryID
	pages  chan []replication.Entry
	page   []replication.Entry
}

func (s *fedScan) Commit() replication.EntryID { return s.commit }
func (s *fedScan) Entry() *replication.Entry   { return &s.page[0] }
func (s *fedScan) Ahead() []replication.Entry  { return s.page[1:] }
func (s *fedScan) Close() error                { return nil }

func (s *fedScan) Next(ctx context.Context) bool {
	select {
	case s.page = <-s.pages:
		return len(s.page) > 0
	case <-ctx.Done():
		return false
	}
}

// world is a hub, and what each of its subscriptions should say next. Each page goes to only one reader, so a second
// reader would make subscriptions miss entries.
type world struct {
	*testing.T
	*rand.Rand
	hub       Hub
	pages     chan []replication.Entry
	commit    replication.EntryID
	followers []*subscriber
}

type subscriber struct {
	*Subscription
	want News
}

func (w *world) key() []byte { return []byte{byte(w.IntN(12))} }

func (w *world) join() {
	req := Request{Keys: [][]byte{w.key(), w.key()}, Queue: 1 + w.IntN(8), Last: replication.EntryID(w.IntN(int(w.commit) + 20)),
		Open: func() engine.Scanner { return &fedScan{commit: w.commit, pages: w.pages} }}
	f := &subscriber{w.hub.Subscribe(req), News{Passed: w.commit}}
	if f.First() != w.commit+1 {
		w.Fatalf("after entry %d, a subscription begins with %d", w.commit, f.First())
	}
	w.followers = append(w.followers, f)
}

// feed commits n entries, or makes the reader fail if n is 0.
func (w *world) feed(n int) {
	var page []replication.Entry
	for range n {
		key, b := w.key(), row.NewBuilder(nil)
		b.Add(key)
		w.commit++
		page = append(page, replication.Entry{ID: w.commit, Data: b.Bytes()})
		for _, f := range w.followers {
			f.expect(w.commit, key)
		}
	}
	for _, f := range w.followers {
		f.want.Ended = f.want.Ended || n == 0
	}
	select {
	case w.pages <- page:
	default:
	}
}

func (f *subscriber) expect(id replication.EntryID, key []byte) {
	wanted := id == f.req.Last || slices.Equal(key, f.req.Keys[0]) || slices.Equal(key, f.req.Keys[1])
	if f.want.Ended || (wanted && len(f.want.IDs) == f.req.Queue) {
		f.want.Ended = true
		return
	}
	f.want.Passed = id
	if wanted {
		f.want.IDs = append(f.want.IDs, id)
	}
}

func (w *world) check(f *subscriber) {
	hasNews := len(f.want.IDs) > 0 || f.want.Ended
	select {
	case <-f.changed:
		if !hasNews {
			w.Fatal("a follower is woken for the keys of others")
		}
	default:
		if len(f.want.IDs) > 0 {
			w.Fatal("a follower is not woken for its key")
		}
	}
	if got := f.take(); !slices.Equal(got.IDs, f.want.IDs) || got.Passed != f.want.Passed || got.Ended != f.want.Ended {
		w.Fatalf("got %+v, want %+v", got, f.want)
	}
	f.want.IDs = nil
}

// TestSubscriptions compares subscriptions with a model, while they come, overflow and go, and their readers fail.
func TestSubscriptions(t *testing.T) {
	for seed := range longtest.Or[uint64](50, 5000) {
		synctest.Test(t, func(t *testing.T) {
			t.Logf("seed %d", seed)
			w := &world{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), pages: make(chan []replication.Entry)}
			for range 300 {
				switch step, i := w.IntN(10), w.IntN(max(1, len(w.followers))); {
				case step == 0 || len(w.followers) == 0:
					w.join()
				case step == 1:
					w.followers[i].Close()
					w.followers = slices.Delete(w.followers, i, i+1)
				case step < 5:
					w.feed(w.IntN(12))
				default:
					w.check(w.followers[i])
				}
				synctest.Wait()
			}
			for _, f := range w.followers {
				f.Close()
			}
			if len(w.hub.readers) > 0 {
				t.Error("a reader outlives its subscriptions")
			}
		})
	}
}
