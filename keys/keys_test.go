package keys

import (
	"context"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const (
	testStream = replication.StreamID(5)
	testBatch  = 8
)

// fixture is a stream on the first of some nodes. Its index has no goroutine: the test makes the rounds.
type fixture struct {
	testing.TB
	cluster *enginetest.Cluster
	config  replication.Configuration
	claim   *engine.Claim
	disk    *watchedDisk
	index   *Index
	keys    []int // of each entry
}

// watchedDisk is the storage as the index sees it.
type watchedDisk struct {
	node.Storage
	full atomic.Bool
}

func (d *watchedDisk) Space() node.Space {
	if d.full.Load() {
		return node.Space{Room: node.RoomLow}
	}
	return node.Space{}
}

func newFixture(t testing.TB, nodes int, dir string, otherMembers ...int) *fixture {
	f := &fixture{TB: t, cluster: enginetest.New(t, nodes)}
	f.config = f.cluster.Configuration(append(otherMembers, 0)...)
	f.cluster.Host(testStream, f.config)
	n := f.cluster.Nodes[0]
	var err error
	req := engine.ClaimRequest{Stream: testStream, Config: f.config, Lease: time.Hour, Writer: "test"}
	f.claim, err = n.Engine.Claim(t.Context(), req)
	f.must(err)
	f.disk = &watchedDisk{Storage: n.Store}
	f.open(dir, testBatch)
	lookUpCall.Handle(n.Calls, func(ctx context.Context, r lookUpRequest) (memberPart, error) {
		return f.index.serveLookUp(ctx, r, false)
	})
	return f
}

func (f *fixture) open(dir string, batch int) {
	f.index = newIndex(Config{Engine: f.cluster.Nodes[0].Engine, Storage: f.disk, Dir: segment.Disk(dir), Batch: batch})
	f.index.keys.keep(map[replication.StreamID][]Definition{testStream: {keyDefinition(0)}})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// append appends n entries whose keys go round from 0 to keys-1, and makes a round.
func (f *fixture) append(n, keys int) {
	var payloads [][]byte
	for range n {
		f.keys = append(f.keys, len(f.keys)%keys)
		b := row.NewBuilder(nil)
		b.Add([]byte(strconv.Itoa(f.keys[len(f.keys)-1])))
		b.Add(make([]byte, 90))
		payloads = append(payloads, b.Bytes())
	}
	f.appendRows(payloads)
}

// appendRows appends entries, and makes a round.
func (f *fixture) appendRows(payloads [][]byte) {
	done := make(chan error, 1)
	req := engine.AppendRequest{Payloads: payloads}
	f.must(f.claim.Append(f.Context(), req, func(r engine.AppendResult) { done <- r.Err }))
	f.must(<-done)
	_, err := f.index.cfg.Engine.Bounds(f.Context(), testStream, f.config) // waits for the replica's commit
	f.must(err)
	f.index.wake(testStream)
	f.index.keys.round()
}

func (f *fixture) lookUp(x *Index, req engine.ReadRequest, keys ...int) (ids []replication.EntryID) {
	f.Helper()
	req.Stream, req.Config = testStream, f.config
	r := Request{ReadRequest: req}
	for _, k := range keys {
		r.Keys = append(r.Keys, []byte(strconv.Itoa(k)))
	}
	scan, err := x.Read(f.Context(), r)
	f.must(err)
	defer scan.Close()
	for (req.Few == 0 || len(ids) < req.Few) && scan.Next(f.Context()) {
		ids = append(ids, scan.Entry().ID)
	}
	f.must(scan.Err())
	return ids
}

// check compares look-ups in both directions with the keys that were appended from an entry on.
func (f *fixture) check(x *Index, first int, keys ...int) {
	f.Helper()
	var want []replication.EntryID
	for id := first; id <= len(f.keys); id++ {
		if slices.Contains(keys, f.keys[id-1]) {
			want = append(want, replication.EntryID(id))
		}
	}
	for _, descending := range []bool{false, true} {
		if got := f.lookUp(x, engine.ReadRequest{Descending: descending}, keys...); !slices.Equal(got, want) {
			f.Fatalf("keys %v, descending %t: got %v, want %v", keys, descending, got, want)
		}
		slices.Reverse(want)
	}
}

func (f *fixture) wantIndexed(want int) {
	f.Helper()
	if got := f.index.Progress(testStream, segment.Key).Indexed; got != replication.EntryID(want) {
		f.Fatalf("the index goes up to entry %d, want %d", got, want)
	}
}

func (f *fixture) files() []string {
	names, err := f.index.cfg.Dir.List()
	f.must(err)
	return names
}

// TestLifeOfAnIndex: look-ups are right at each stage, also on a node without a replica, and files stay few, survive
// a restart, and go with their entries.
func TestLifeOfAnIndex(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		f := newFixture(t, 2, dir)
		for range 40 {
			f.append(25, 7)
		}
		f.append(3, 7)
		f.wantIndexed(1000)
		if names := f.files(); len(names) > 9 {
			t.Errorf("40 batches are in the files %v", names)
		}
		f.check(f.index, 1, 0, 6, 99)
		other := f.cluster.Nodes[1]
		f.check(newIndex(Config{Engine: other.Engine, Storage: other.Store, Dir: segment.Disk(t.TempDir())}), 1, 0, 3)

		f.open(dir, testBatch)
		f.wantIndexed(1000)
		for _, first := range []int{990, 1002} {
			req := engine.TrimRequest{Stream: testStream, Config: f.config, First: replication.EntryID(first)}
			_, err := f.index.cfg.Engine.Trim(t.Context(), req)
			f.must(err)
			f.check(f.index, first, 1, 2)
		}
		f.append(testBatch, 7)
		if names := f.files(); len(names) != 1 {
			t.Errorf("after a trim there are the files %v", names)
		}
		f.index.keys.keep(nil)
		if len(f.files()) > 0 {
			t.Errorf("a dropped stream leaves %v", f.files())
		}
	})
}

// TestReadersPayForSegment: a few new entries are indexed before their delay ends, but only once look-ups have scanned
// as many as a segment costs. Only those of many keys scan them.
func TestReadersPayForSegment(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const batch, few = 64, 16
		f := newFixture(t, 1, t.TempDir())
		f.open(t.TempDir(), batch)
		f.append(batch, 7)
		for indexed := batch; indexed <= batch+few; indexed += few {
			f.append(few, 7)
			for range segmentCost * batch / few {
				f.wantIndexed(indexed)
				f.lookUp(f.index, engine.ReadRequest{}, 0, 1, 2, 3, 4, 5, 6, 7, 8)
				f.index.keys.round()
			}
			f.wantIndexed(indexed + few)
			f.check(f.index, 1, 3)
		}
	})
}

// TestNewestAreReadOnce: look-ups evaluate an entry that waits for its segment only once, until they forget its value.
func TestNewestAreReadOnce(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const batch, few = 1024, 5
		f := newFixture(t, 1, t.TempDir())
		f.open(t.TempDir(), batch)
		f.append(batch, 7)
		counted, evaluated := keyDefinition(0), 0
		hash := counted.NewEvaluator(t.Context())
		counted.NewEvaluator = func(context.Context) Evaluator {
			return func(e *replication.Entry, v *segment.Value) { evaluated++; hash(e, v) }
		}
		f.index.stream(testStream, segment.Key).plain.Store(&counted)
		check := func(want int) {
			t.Helper()
			for key := range 8 {
				f.check(f.index, 1, key)
			}
			if evaluated != want {
				t.Fatalf("%d entries were evaluated, want %d", evaluated, want)
			}
		}
		for i := 1; i <= 3; i++ {
			f.append(few, 7)
			check(i * few)
		}
		time.Sleep(2 * newestLifetime)
		check(6 * few)
		f.wantIndexed(batch)

		time.Sleep(2 * newestLifetime)
		f.index.cfg.NewestBytes = windowOverhead // without room, look-ups scan
		check(6 * few)
		if kept := f.index.newestBytes.Load(); kept != 0 {
			t.Errorf("%d bytes are still reserved", kept)
		}
	})
}

// TestOtherHistory: after a recovery, the ids in the index may be those of other entries.
func TestOtherHistory(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		lost := t.TempDir()
		newFixture(t, 1, lost).append(100, 3)
		for _, lookUpFirst := range []bool{true, false} {
			f, dir := newFixture(t, 1, t.TempDir()), t.TempDir()
			f.append(100, 7)
			f.must(os.CopyFS(dir, os.DirFS(lost)))
			f.open(dir, testBatch)
			if !lookUpFirst {
				f.append(testBatch, 7)
				f.index.keys.round()
			}
			f.check(f.index, 1, 1)
			f.index.keys.round()
			f.wantIndexed(len(f.keys))
			f.check(f.index, 1, 1)
		}
	})
}

// TestReplacedReplica: that a segment has matched one replica says nothing about the next.
func TestReplacedReplica(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		former, next := newFixture(t, 1, t.TempDir()), newFixture(t, 1, t.TempDir())
		former.append(100, 3)
		former.check(former.index, 1, 1)
		next.append(100, 7)
		former.index.cfg.Engine, former.index.cfg.Storage = next.index.cfg.Engine, next.disk
		next.check(former.index, 1, 1)
	})
}

// TestLostFiles: files that are removed under a running node are built again.
func TestLostFiles(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		f := newFixture(t, 1, dir)
		f.append(100, 7)
		f.must(os.RemoveAll(dir))
		f.check(f.index, 1, 1)
		f.index.keys.round()
		f.wantIndexed(100)
	})
}

// TestHole: after a power failure, a file may be missing between two others.
func TestHole(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		f := newFixture(t, 1, dir)
		for range 3 {
			f.append(20, 7)
		}
		f.must(f.index.cfg.Dir.Remove(f.index.stream(testStream, segment.Key).list()[1].Name()))
		f.open(dir, testBatch)
		f.wantIndexed(20)
		f.check(f.index, 1, 1)
	})
}

// TestFullDisk: the index leaves the reserve to the store.
func TestFullDisk(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1, t.TempDir())
		f.append(100, 7)
		f.disk.full.Store(true)
		f.append(1000, 7)
		f.wantIndexed(100)
		f.check(f.index, 1, 1)
	})
}

// BenchmarkLookUp finds the latest entry of a key, and all its ten entries, among a million.
func BenchmarkLookUp(b *testing.B) {
	const entries, keys = 1_000_000, 100_000
	f := newFixture(b, 1, b.TempDir())
	f.open(b.TempDir(), 0)
	f.index.cfg.Dir = segment.NewCache(f.index.cfg.Dir)
	for range entries / 5000 {
		f.append(5000, keys)
	}
	for name, req := range map[string]engine.ReadRequest{"latest": {Descending: true, Few: 1}, "all": {}} {
		b.Run(name, func(b *testing.B) {
			for key := 0; b.Loop(); key += 7919 {
				f.lookUp(f.index, req, key%keys)
			}
		})
	}
	b.Run("rebuild", func(b *testing.B) {
		for b.Loop() {
			for f.open(b.TempDir(), 0); f.index.Progress(testStream, segment.Key).Indexed < entries; {
				f.index.keys.round()
			}
		}
		b.ReportMetric(float64(b.Elapsed())/float64(b.N*entries), "ns/entry")
	})
}
