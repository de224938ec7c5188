package retention

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A pass that began before a limit was removed must not apply it to the entries that were appended since.
func TestRetentionRemovedDuringPass(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 1)
		c := f.Catalogs[0]
		f.Create(0, "s")
		limit := func(bytes int64) state.Desc {
			d, err := c.Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Options: state.Options{Retention: state.Retention{Bytes: bytes}}})
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		firstAfterPass := func(d state.Desc) replication.EntryID {
			if err := newTrimmer(f, 0).trimStream(f.Ctx, d, withSlack); err != nil {
				t.Fatal(err)
			}
			b, err := f.Nodes[0].Engine.Bounds(f.Ctx, d.ID, d.Config)
			if err != nil {
				t.Fatal(err)
			}
			return b.First
		}

		limited := limit(1)
		f.Append(0, limit(state.NoLimit), "a", "b", "c")
		if first := firstAfterPass(limited); first != 1 {
			t.Errorf("without a limit, the first entry is %d, want 1", first)
		}
		if first := firstAfterPass(limit(1)); first != 3 {
			t.Errorf("with the limit again, the first entry is %d, want 3", first)
		}
	})
}

// A member leaves a stream to the first live one, but only as long as that one trims it.
func TestRetentionPassesToOtherMembers(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Options: state.Options{Retention: state.Retention{Bytes: 1}}})
		if err != nil {
			t.Fatal(err)
		}
		f.Agree()
		first, second := slices.Index(f.IDs(), d.Config.Members[0]), slices.Index(f.IDs(), d.Config.Members[1])
		passes := map[int]func(bool){first: passesOf(f, first), second: passesOf(f, second)}
		want := engine.Bounds{First: 1}
		step := func(node int, check, trims bool, why string) {
			t.Helper()
			f.Append(node, d, "a", "b")
			want.Commit += 2
			awaitBounds(f, d, want)
			passes[node](check)
			if trims {
				want.First = want.Commit
			}
			if b, _ := f.Nodes[node].Engine.Known(d.ID); b.First != want.First {
				t.Fatalf("%s: the first entry is %d, want %d", why, b.First, want.First)
			}
		}
		step(second, false, false, "it is left to the first member")
		step(first, false, true, "the first member trims")
		step(second, false, false, "the first member has trimmed since the last pass")
		step(second, false, true, "it has not")
		step(second, false, false, "after its own trim, a member gives the first one another turn")
		step(first, false, true, "the first member is back")
		step(second, true, true, "now and then another member checks that")
		f.Kill(first)
		for f.Nodes[second].Net.Connected(d.Config.Members[0]) {
			<-time.After(time.Millisecond)
		}
		step(second, false, true, "the first member is down")
	})
}

// awaitBounds waits until the replicas on all running nodes have these bounds.
func awaitBounds(f *catalogtest.Cluster, d state.Desc, want engine.Bounds) {
	f.T.Helper()
	for i, n := range f.Nodes {
		for f.Catalogs[i] != nil {
			here, err := n.Engine.Readable(f.Ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, Local: true})
			if err = cmp.Or(err, f.Ctx.Err()); err != nil {
				f.T.Fatalf("n%d has %+v, want %+v: %v", i+1, here, want, err)
			}
			if here.First == want.First && here.Commit == want.Commit {
				break
			}
			<-time.After(time.Millisecond)
		}
	}
}

func newTrimmer(f *catalogtest.Cluster, i int) *Trimmer {
	n := f.Nodes[i]
	return New(Config{
		Catalog: f.Catalogs[i], Engine: n.Engine, Self: n.Peer.ID, Alive: f.Alive(i),
		Every: 3 * time.Minute, Random: rand.Uint64, Logger: slog.New(slog.DiscardHandler),
	})
}

// passesOf returns a function that makes the next pass on node i. With check, it is the one in checkEvery for the first
// stream.
func passesOf(f *catalogtest.Cluster, i int) func(check bool) {
	trimmer := newTrimmer(f, i)
	var last pass
	return func(check bool) {
		last.number = 0
		if check {
			last.number = checkEvery - 1
		}
		last = trimmer.nextPass(f.Ctx, last)
	}
}
