package archiver_test

import (
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// An object must not join entries that are more than a day apart, whether the archiver writes it or a restore.
func TestObjectsSpanADay(t *testing.T) {
	t.Run("archiver", func(t *testing.T) { testObjectsSpanADay(t, false) })
	t.Run("restore", func(t *testing.T) { testObjectsSpanADay(t, true) })
}

func testObjectsSpanADay(t *testing.T, toArchive bool) {
	enginetest.Run(t, func(t *testing.T) {
		f := &fixture{Archived: controltest.NewArchived(t, 3)}
		f.store = f.Store("first")
		f.restoreAged(toArchive, 500, 490, 476, 475, 100, 99)
		f.keepLocal(time.Millisecond)
		f.awaitLocal(7)
		f.wantFrom(1)
		var lasts []replication.EntryID
		for _, name := range f.objects() {
			parsed, _ := object.ParseName(path.Base(name))
			lasts = append(lasts, parsed.Last)
		}
		if got := fmt.Sprint(lasts); got != "[3 4 6]" {
			t.Errorf("the objects end with the entries %s", got)
		}
	})
}

// restoreAged makes the stream "s", with entries that are so many hours old.
func (f *fixture) restoreAged(toArchive bool, hours ...time.Duration) {
	r, err := f.Catalogs[0].Statements.BeginRestore(f.Ctx, state.CreateRequest{Name: "s", Options: state.Options{Lease: state.LeaseMin}}, nil)
	f.must(err)
	var e replication.Entry
	log, err := f.engine().Replicas.Import(r.ID, e)
	f.must(err)
	objects, err := f.Archives[0].Import(f.Ctx, r, e, controltest.ArchiveScale.ObjectBytes)
	f.must(err)
	defer objects.Close()
	now := time.Now()
	for _, age := range hours {
		e.ID++
		e.Term, e.GroupEnd, e.AppendedAt, e.Data = 1, true, now.Add(-age*time.Hour).UnixMicro(), fmt.Appendf(nil, "%04d", e.ID)
		e.Seal(e.Chain)
		f.texts = append(f.texts, string(e.Data))
		if toArchive {
			f.must(log.Skip(e))
			f.must(objects.Add(&e))
		} else {
			f.must(log.Add(f.Ctx, e))
		}
	}
	f.must(log.Finish(f.Ctx, r.RaiseTerm(1, now)))
	f.must(objects.Finish(f.Ctx))
	_, err = r.Finish(f.Ctx)
	f.must(err)
	f.Await("the other members", func() bool { return !f.desc().Restoring })
}
