package catalog_test

import (
	"runtime"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A pass that began before a limit was removed must not apply it to the entries that were appended since.
func TestRetentionRemovedDuringPass(t *testing.T) {
	f := newFixture(t, 1)
	c := f.catalogs[0]
	f.create(0, "s")
	limit := func(bytes int64) catalog.Desc {
		d, err := c.AlterStream(f.ctx, catalog.AlterRequest{Name: "s", Retention: catalog.Retention{Bytes: bytes}})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	firstAfterPass := func(d catalog.Desc) replication.EntryID {
		if err := c.RetainBy(f.ctx, d); err != nil && engine.KindOf(err) != engine.KindTrimmed { // by the node's own pass
			t.Fatal(err)
		}
		b, err := f.Nodes[0].Engine.Bounds(f.ctx, d.ID, d.Config)
		if err != nil {
			t.Fatal(err)
		}
		return b.First
	}

	limited := limit(1)
	f.append(0, limit(catalog.NoLimit), "a", "b", "c")
	if first := firstAfterPass(limited); first != 1 {
		t.Errorf("without a limit, the first entry is %d, want 1", first)
	}
	if first := firstAfterPass(limit(1)); first != 3 {
		t.Errorf("with the limit again, the first entry is %d, want 3", first)
	}
}

// A member leaves a stream to the first live one, but only as long as that one trims it.
func TestRetentionPassesToOtherMembers(t *testing.T) {
	f := newFixture(t, 3)
	d, _, err := f.catalogs[0].CreateStream(f.ctx, catalog.CreateRequest{Name: "s", Retention: catalog.Retention{Bytes: 1}})
	if err != nil {
		t.Fatal(err)
	}
	f.agree()
	first, second := slices.Index(f.ids(), d.Config.Members[0]), slices.Index(f.ids(), d.Config.Members[1])
	passes := map[int]func(){first: f.catalogs[first].Passes(f.ctx), second: f.catalogs[second].Passes(f.ctx)}
	var last, kept replication.EntryID = 0, 1
	pass := func(node int, want replication.EntryID, why string) {
		t.Helper()
		f.append(node, d, "a", "b")
		last += 2
		for i, n := range f.Nodes {
			for f.catalogs[i] != nil {
				if _, err := n.Engine.WaitCommit(f.ctx, d.ID, d.Config, last-1); err != nil {
					t.Fatal(err)
				}
				if here, _ := n.Engine.Known(d.ID); here.First == kept {
					break
				}
			}
		}
		passes[node]()
		if b, _ := f.Nodes[node].Engine.Known(d.ID); b.First != want {
			t.Fatalf("%s: the first entry is %d, want %d", why, b.First, want)
		}
		kept = want
	}
	pass(second, 1, "it is left to the first member")
	pass(first, 4, "the first member trims")
	pass(second, 4, "the first member has trimmed since the last pass")
	pass(second, 8, "it has not")
	pass(first, 10, "the first member is back")
	f.kill(first)
	for f.Nodes[second].Net.Connected(d.Config.Members[0]) {
		runtime.Gosched()
	}
	pass(second, 12, "the first member is down")
}
