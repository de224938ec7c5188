package archiver_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
)

// emptyCache restarts the fixture's node.
func (f *fixture) emptyCache() {
	f.Kill(f.at)
	f.Start(f.at)
}

func (f *fixture) pages() []string { return f.store.Names("/pages/") }

// Pages replace the listing of old objects. Without them, or with damaged ones, reads give the same entries.
func TestPages(t *testing.T) {
	run(t, 4, func(t *testing.T, f *fixture) {
		f.evict(140)
		f.Await("pages", func() bool { return len(f.pages()) == len(f.objects())/controltest.PageObjects })
		var traffic archive.Traffic
		f.Ctx = archive.WithTraffic(f.Ctx, &traffic)
		f.want(engine.ReadRequest{From: 55, To: 55}, 55, 55)
		if gets, lists := traffic.Gets.Load(), traffic.Lists.Load(); gets != 3 || lists != 2 {
			t.Errorf("the first read takes %d reads and %d listings", gets, lists)
		}
		for _, how := range damages {
			undo := f.damage(f.pages()[1], how)
			f.emptyCache()
			f.want(engine.ReadRequest{}, 1, 140)
			undo()
		}
		undo := f.damage(f.objects()[5], damages["deleted"])
		f.emptyCache()
		_, err := f.read(engine.ReadRequest{})
		catalogtest.WantKind(t, err, engine.KindCorrupt)
		f.want(engine.ReadRequest{From: 61}, 61, 140)
		undo()
		f.want(engine.ReadRequest{}, 1, 140)

		f.trim(95)
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, time.Millisecond))
		f.Await("one page", func() bool { return len(f.pages()) == 1 })
		f.emptyCache()
		f.wantFrom(95)
	})
}

// A reader that gives up sooner than the store answers must get there in the end, without repeating a request.
func TestImpatientReader(t *testing.T) {
	run(t, 4, func(t *testing.T, f *fixture) {
		f.evict(20)
		f.store.Delay.Store(int64(100 * time.Millisecond))
		d, traffic := f.desc(), new(archive.Traffic)
		f.Await("the entry", func() bool {
			ctx, cancel := context.WithTimeout(archive.WithTraffic(f.Ctx, traffic), 30*time.Millisecond)
			defer cancel()
			scan := f.engine().ReadWithin(engine.ReadRequest{Stream: d.ID, Config: d.Config, From: 1}, engine.Bounds{Commit: 1})
			defer scan.Close()
			return scan.Next(ctx)
		})
		if use := traffic.Use(); use.Requests != 4 {
			t.Errorf("it has taken %+v", use)
		}
	})
}

// Objects that are listed but cannot be read are a finding until they can. Only the detail for operators has an address.
func TestFrozenObjects(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.store.Frozen.Store(true)
		_, err := f.read(engine.ReadRequest{})
		detail := catalogtest.WantKind(t, err, engine.KindIO).Detail
		if !strings.Contains(detail, "first/") || strings.Contains(archive.PublicDetail(detail), "first/") {
			t.Errorf("the detail is %q", detail)
		}
		f.settle()
		if !f.finds(archive.Unreachable) {
			t.Error("there is no finding")
		}
		f.store.Frozen.Store(false)
		f.Await("no finding", func() bool { return !f.finds(archive.Unreachable) })
	})
}

// Uploads that fail after their objects are written must not pile these up, or leave them behind after a restart.
func TestFailedUploadsLeaveNothing(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.store.Frozen.Store(true)
		f.keepLocal(time.Millisecond)
		for range 4 {
			f.texts = append(f.texts, "x")
			f.Append(0, f.desc(), "x")
			<-time.After(10 * controltest.ArchiveScale.Tick)
		}
		failed := f.objects()
		if len(failed) != 1 {
			t.Fatalf("the store has %v", failed)
		}
		for f.at = range 3 {
			f.emptyCache()
			f.settle()
		}
		f.store.Frozen.Store(false)
		f.awaitLocal(5)
		f.Await("no leftover", func() bool { return len(f.objects()) == 1 && !slices.Equal(f.objects(), failed) })
		f.wantFrom(1)
	})
}

// However many streams a role trims, their records must have the trims when the objects go. A restore would fail otherwise.
func TestPacedTrimsAreRecorded(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		const streams = 16
		c := f.Catalogs[0]
		_, err := c.Statements.ChangeRights(f.Ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.CreateRole("shop", rights.RoleOptions{}) })
		f.must(err)
		shop, _ := c.Snapshot().Rights().ByName("shop")
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, 20*controltest.ArchiveScale.Tick))
		for i := range streams {
			d, _, err := c.Statements.CreateStream(f.Ctx, state.CreateRequest{
				Name: fmt.Sprint("s", i), Owner: shop.OID,
				Options: state.Options{Lease: state.LeaseMin, Local: state.Retention{Age: time.Millisecond}},
			})
			f.must(err)
			f.Append(0, d, "x")
		}
		f.Await("the records", func() bool { return len(f.store.Names("/records/")) == streams })
		for d := range c.Snapshot().Archived() {
			_, err := f.engine().Trim(f.Ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2})
			f.must(err)
		}
		f.Await("no objects", func() bool { return len(f.objects()) == 0 })
		for d := range c.Snapshot().Archived() {
			if d.Archived.Recorded != d.Archived.Revision {
				t.Fatalf("the record of %s still has the deleted object", d.Name)
			}
		}
	})
}
