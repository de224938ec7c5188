package keys

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// audience is the followers of a stream with two replicas, on one of these and on a third node.
type audience struct {
	*fixture
	*rand.Rand
	outsider  *Index
	first     int // that is not trimmed
	followers []*tail
}

type tail struct {
	engine.Scanner
	keys     []int
	next, to int  // the entries that it has not passed; to is 0 if they have no end
	waited   bool // its last read has come to the end of the stream
	mayFail  bool // a trim has taken entries that it may have to read
}

func (a *audience) someKeys() []int   { return []int{a.IntN(40), a.IntN(40), a.IntN(4)}[:1+a.IntN(3)] }
func (a *audience) someIndex() *Index { return []*Index{a.index, a.outsider}[a.IntN(2)] }

func (a *audience) join() {
	f := &tail{keys: a.someKeys(), next: a.first + a.IntN(len(a.keys)-a.first+30)}
	if a.IntN(3) == 0 {
		f.to = f.next + a.IntN(300)
	}
	req := Request{ReadRequest: engine.ReadRequest{Stream: testStream, Config: a.config, Follow: true,
		From: replication.EntryID(f.next), To: replication.EntryID(f.to)}}
	for _, k := range f.keys {
		req.Keys = append(req.Keys, []byte(strconv.Itoa(k)))
	}
	var err error
	f.Scanner, err = a.someIndex().Read(a.Context(), req)
	a.must(err)
	a.followers = append(a.followers, f)
}

// due returns the entries that a follower has yet to return.
func (a *audience) due(f *tail) (ids []int) {
	for id := f.next; id <= len(a.keys) && (f.to == 0 || id <= f.to); id++ {
		if slices.Contains(f.keys, a.keys[id-1]) {
			ids = append(ids, id)
		}
	}
	return ids
}

// read takes at most n entries from a follower, and reports whether it goes on.
func (a *audience) read(f *tail, n int) bool {
	ctx, cancel := context.WithTimeout(a.Context(), time.Second)
	defer cancel()
	due := a.due(f)
	for f.waited = false; f.Next(ctx); due, n = due[1:], n-1 {
		if len(due) == 0 || int(f.Entry().ID) != due[0] {
			a.Fatalf("follower %+v gets entry %d, want %v", f, f.Entry().ID, due)
		}
		f.next = due[0] + 1
		if n == 1 {
			return true
		}
	}
	kind, complete := engine.KindOf(f.Err()), f.to != 0 && f.to <= len(a.keys)
	switch {
	case len(due) == 0 && !complete && kind == engine.KindCancelled:
		f.waited, f.mayFail = f.Scanner.(*scanner).subscription != nil, false
		return true
	case len(due) == 0 && complete && f.Err() == nil, f.mayFail && kind == engine.KindTrimmed:
	default:
		a.Fatalf("follower %+v stops before %v of %d entries: %v", f, due, len(a.keys), f.Err())
	}
	return false
}

// trim must not harm a follower that has kept up, however long ago it was last read from.
func (a *audience) trim() {
	a.first += a.IntN(len(a.keys) - a.first + 1)
	for _, f := range a.followers {
		due := a.due(f)
		needsTrimmed := (len(due) > 0 && due[0] < a.first) || (f.to != 0 && f.to < a.first)
		f.mayFail = f.mayFail || !f.waited || needsTrimmed
	}
	req := engine.TrimRequest{Stream: testStream, Config: a.config, First: replication.EntryID(a.first)}
	_, err := a.index.cfg.Engine.Trim(a.Context(), req)
	a.must(err)
}

func (a *audience) step() {
	switch step, i := a.IntN(12), a.IntN(max(1, len(a.followers))); {
	case step < 2 || len(a.followers) == 0:
		a.join()
	case step < 5:
		n := 1 + a.IntN(60)
		a.append(n, 1+a.IntN(40))
		a.settle()
		if n > 50 {
			storetest.Spoil(a, a.cluster.Nodes[0].Store, testStream, replication.EntryID(len(a.keys)-1-a.IntN(n-1)))
		}
	case step == 5:
		a.trim()
		a.settle()
	case step == 6:
		a.check(a.someIndex(), a.first, a.someKeys()...)
	case !a.read(a.followers[i], a.IntN(3)) || a.IntN(20) == 0:
		a.must(a.followers[i].Close())
		a.followers = slices.Delete(a.followers, i, i+1)
	}
}

// settle lets the clock of the bubble run until all nodes know the stream's bounds.
func (a *audience) settle() { <-time.After(time.Second) }

// TestFollowers: followers and look-ups get exactly the entries of their keys, while followers join at any entry, fall
// behind and leave, and entries are trimmed and damaged.
func TestFollowers(t *testing.T) {
	for seed := range longtest.Or[uint64](4, 200) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				a := &audience{fixture: newFixture(t, 3, t.TempDir(), 1), Rand: rand.New(rand.NewPCG(seed, 0)), first: 1}
				n := a.cluster.Nodes[2]
				a.outsider = newIndex(Config{Engine: n.Engine, Storage: n.Store, Dir: segment.Disk(t.TempDir()), Batch: testBatch})
				a.index.blocks = segment.NewBlocks(32 << 10)
				a.append(20, 5)
				for range 300 {
					a.step()
				}
				for _, f := range a.followers {
					a.read(f, 0)
					a.must(f.Close())
				}
			})
		})
	}
}

// TestInterruptedLookUp fails if heartbeats that are more frequent than a member's answers keep a follower from its entries.
func TestInterruptedLookUp(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2, t.TempDir())
		f.append(20, 1)
		f.cluster.Separate(50 * time.Millisecond)
		n := f.cluster.Nodes[1]
		outsider := newIndex(Config{Engine: n.Engine, Storage: n.Store, Dir: segment.Disk(t.TempDir()), Batch: testBatch})
		s, err := outsider.Read(t.Context(), Request{Keys: [][]byte{[]byte("0")},
			ReadRequest: engine.ReadRequest{Stream: testStream, Config: f.config, From: 1, Follow: true}})
		f.must(err)
		defer s.Close()
		var last replication.EntryID
		for range 200 {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
			for s.Next(ctx) {
				last++
				if s.Entry().ID != last {
					t.Errorf("got entry %d, want %d", s.Entry().ID, last)
				}
			}
			cancel()
		}
		if last != 20 {
			t.Errorf("got %d of 20 entries: %v", last, s.Err())
		}
	})
}
