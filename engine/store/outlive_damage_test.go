package store_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

var damageSeeds = flag.Uint64("damage-seeds", 0, "how many stores TestNothingIsForgottenAfterDamage_Slow damages")

// A damaged byte anywhere in the tables or blob files must never let a replica come back with an older
// state, a lower commit or a shorter log than it had, nor as one that never existed. A replica
// that can be loaded must go on as before, also after the next start.
func TestNothingIsForgottenAfterDamage_Slow(t *testing.T) {
	longtest.Slow(t)
	seeds := cmp.Or(*damageSeeds, longtest.Or[uint64](3, 30))
	var stats outlived
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := outlive{T: t, rand: rand.New(rand.NewPCG(seed, 0)), fs: vfs.NewMem(), stats: &stats, replicas: make(map[replication.StreamID]*outliving)}
			if seed%3 == 2 {
				o.fs = inTables{o.fs}
			}
			o.run()
		})
	}
	t.Logf("%+v", stats)
	if stats.tables == 0 || stats.quarantined == 0 || stats.healthy == 0 {
		t.Errorf("too little was tried: %+v", stats)
	}
}

// outlived counts kept tables and loads.
type outlived struct{ tables, quarantined, healthy int }

type outlive struct {
	*testing.T
	rand     *rand.Rand
	fs       vfs.FS
	store    *store.Store
	stats    *outlived
	term     replication.Term // the last one of any stream
	replicas map[replication.StreamID]*outliving
}

// outliving is what a replica has stored.
type outliving struct {
	log     storetest.Log
	at      []replication.Position // of each entry, from 0 on
	state   replication.State
	commit  replication.EntryID
	damaged bool // it is in quarantine
}

func (o *outlive) run() {
	o.store = open(o.T, o.fs)
	for range 2 + o.rand.IntN(3) {
		o.write(100 + o.rand.IntN(400))
		o.restart()
	}
	for range 3 {
		closeStore(o.T, o.store)
		o.damage()
		var err error
		if o.store, err = store.Open(store.Config{Dir: "data", FS: o.fs, MemTableBytes: 64 << 10}.InTables(isInTables(o.fs))); err != nil {
			if refused, ok := errors.AsType[*datadir.Error](err); ok && refused.Kind == datadir.Damaged {
				return
			}
			o.Fatal(err)
		}
		o.load()
		for range 1 + o.rand.IntN(3) {
			o.write(o.rand.IntN(200))
			o.restart()
		}
	}
	closeStore(o.T, o.store)
	if kept, err := o.fs.List("data/damaged"); err == nil {
		o.stats.tables += len(kept)
	}
}

func (o *outlive) restart() {
	closeStore(o.T, o.store)
	o.store = open(o.T, o.fs)
	o.load()
}

// load loads all replicas, as a node does at its start.
func (o *outlive) load() {
	o.Helper()
	listed, err := o.store.Streams()
	if err != nil {
		o.Fatal(err)
	}
	for _, id := range listed {
		if o.replicas[id] == nil {
			if _, ok, err := o.store.Load(id); ok || !errors.Is(err, node.ErrDamaged) {
				o.Fatalf("stream %d was dropped and is loaded: %v, %v", id, ok, err)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(o.replicas)) {
		r := o.replicas[id]
		l, ok, err := o.store.Load(id)
		if errors.Is(err, node.ErrDamaged) {
			r.damaged = true
			o.stats.quarantined++
			continue
		}
		if err != nil || !ok {
			o.Fatalf("stream %d is gone: %v", id, err)
		}
		r.damaged = false    // nothing was lost: the damage was beside it, and its table is replaced
		tail := r.state.Base // if everything is trimmed
		if l.Tail != nil {
			tail = l.Tail.Position()
		}
		if !reflect.DeepEqual(l.State, r.state) || l.Commit != r.commit || tail != r.log.Prev {
			o.Fatalf("stream %d has commit %d, end %v, state %+v; it had %d, %v, %+v", id, l.Commit, tail, l.State, r.commit, r.log.Prev, r.state)
		}
		o.checkEntries(id, r)
		o.stats.healthy++
	}
}

// begin starts a term at the end of a replica's log.
func (o *outlive) begin(r *outliving) {
	o.term++
	start := r.log.Prev.ID + 1
	before := slices.DeleteFunc(slices.Clone(r.state.History), func(s replication.Segment) bool { return s.Start >= start })
	r.log.Term, r.state.History = o.term, append(before, replication.Segment{Term: o.term, Start: start})
}

// checkEntries fails if a replica returns an entry that it has deleted or replaced.
func (o *outlive) checkEntries(id replication.StreamID, r *outliving) {
	o.Helper()
	entries, _ := upToDamage(o.store, id)
	for _, e := range entries {
		if e.ID < r.state.First || e.ID > r.log.Prev.ID || e.Position() != r.at[e.ID] {
			o.Fatalf("stream %d returns %v; its log is %d..%v", id, e, r.state.First, r.log.Prev)
		}
	}
}

// write makes n writes to replicas that are not in quarantine.
func (o *outlive) write(n int) {
	o.Helper()
	for range n {
		id := replication.StreamID(1 + o.rand.IntN(80))
		r := o.replicas[id]
		if r != nil && o.rand.IntN(20) == 0 {
			if err := o.store.Drop(id); err != nil {
				o.Fatal(err)
			}
			delete(o.replicas, id)
			continue
		}
		if r != nil && r.damaged {
			continue
		}
		w := replication.Write{Stream: id}
		if r == nil {
			if _, ok, err := o.store.Load(id); ok {
				o.Fatalf("stream %d was dropped and is loaded", id)
			} else if err != nil {
				continue // it would go into quarantine
			}
			r = &outliving{log: storetest.Log{Term: 1}, at: make([]replication.Position, 1), state: replication.State{First: 1}}
			o.begin(r)
			o.replicas[id] = r
			w.State = new(replication.State)
		}
		if end := r.log.Prev.ID; o.rand.IntN(10) == 0 && end > r.commit {
			w.State, w.Truncate, w.Above = new(replication.State), true, r.commit+replication.EntryID(o.rand.IntN(int(end-r.commit)))
			r.log.Prev = r.at[w.Above]
			r.at = r.at[:w.Above+1]
			o.begin(r)
		}
		if o.rand.IntN(10) == 0 && r.commit >= r.state.First {
			r.state.First += replication.EntryID(o.rand.IntN(int(r.commit - r.state.First + 2)))
			r.state.Base = r.at[r.state.First-1]
			w.State, w.Below = new(replication.State), r.state.First
		}
		if o.rand.IntN(3) == 0 || w.State != nil {
			r.state.Promised++
			r.state.Holder = replication.Holder(fmt.Sprint(o.rand.IntN(100)))
			state := r.state
			w.State = &state
		}
		if o.rand.IntN(2) == 0 {
			w.Entries = r.log.Sized(1+o.rand.IntN(3), o.rand.IntN(2000))
			for i := range w.Entries {
				r.at = append(r.at, w.Entries[i].Position())
			}
		}
		if o.rand.IntN(3) == 0 && r.log.Prev.ID > 0 {
			r.commit = r.log.Prev.ID
			w.Commit = r.commit
		}
		if _, err := o.store.Apply([]replication.Write{w}, false); err != nil {
			o.Fatal(err)
		}
	}
}

// damage flips a bit of a table or a blob file.
func (o *outlive) damage() {
	o.Helper()
	names, err := o.fs.List("data/db")
	if err != nil {
		o.Fatal(err)
	}
	var tables []string
	for _, name := range names {
		if storetest.IsDataFile(name) {
			tables = append(tables, name)
		}
	}
	if len(tables) == 0 {
		return
	}
	slices.Sort(tables) // so that a seed damages the same table again
	path := o.fs.PathJoin("data/db", tables[o.rand.IntN(len(tables))])
	file, err := o.fs.Open(path)
	if err != nil {
		o.Fatal(err)
	}
	content, err := io.ReadAll(file)
	if err = errors.Join(err, file.Close()); err != nil {
		o.Fatal(err)
	}
	content[o.rand.IntN(len(content))] ^= 1 << o.rand.IntN(8)
	if file, err = o.fs.Create(path, vfs.WriteCategoryUnspecified); err == nil {
		_, err = file.Write(content)
		err = errors.Join(err, file.Sync(), file.Close())
	}
	if err != nil {
		o.Fatal(err)
	}
}
