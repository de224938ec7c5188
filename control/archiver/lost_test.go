package archiver_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// What retention_bytes keeps must not depend on whether the newest entries are still waiting for their upload.
func TestOutageTrimsNothing(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(100)
		limit := f.desc().Archived.Bytes * 3 / 2
		f.store.BeforePut(func(_ string, data []byte) { clear(data) })
		f.append(500)
		f.set(state.Options{Retention: state.Retention{Bytes: limit}})
		<-time.After(3 * time.Second)
		f.wantFrom(1)
	})
}

// bloated is a disk on which entries take four times as much.
type bloated struct{ *store.Store }

func (b bloated) SeekSize(stream replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error) {
	return b.Store.SeekSize(stream, from, to, bytes/4)
}

// Archived entries that the members have too must not begin to count with their size there when archiving is stopped.
func TestStopOfArchivingTrimsNothing(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.keepLocal(time.Hour)
		noise := make([]byte, 70_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		text := string(noise)
		for range 2 {
			f.texts = append(f.texts, text)
			f.Append(0, f.desc(), text)
		}
		f.append(95)
		f.Await("the objects", func() bool { return f.desc().Extent().Last.ID >= 12 })
		f.keepLocal(state.NoLimit)
		f.settle()
		f.restart(func() { f.Nodes[0].Wrap = func(s node.Storage) node.Storage { return bloated{s.(*store.Store)} } })
		f.set(state.Options{Retention: state.Retention{Bytes: f.desc().Archived.Bytes * 3 / 2}})
		<-time.After(3 * time.Second)
		f.wantFrom(1)
	})
}

// An abandoned object must cost only its own entries. It must end the finding, and must not hold up a move.
func TestAbandonObject(t *testing.T) {
	for _, how := range []string{"deleted", "altered frame"} {
		t.Run(how, func(t *testing.T) {
			run(t, 1, func(t *testing.T, f *fixture) {
				abandon := func(first, last replication.EntryID) error {
					return f.Archives[0].Abandon(f.Ctx, f.desc(), object.Span{First: first, Last: last}, true)
				}
				f.evict(30)
				f.keepLocal(time.Hour)
				f.append(5)
				f.damage(f.objects()[1], damages[how])
				f.audit()
				for _, wrong := range [][2]replication.EntryID{{12, 20}, {11, 19}, {10, 20}, {11, 21}, {11, 33}, {31, 33}, {36, 40}} {
					catalogtest.WantKind(t, abandon(wrong[0], wrong[1]), engine.KindInvalid)
				}
				if how == "altered frame" {
					err := f.Archives[0].Abandon(f.Ctx, f.desc(), object.Span{First: 11, Last: 20}, false)
					_, condition, _ := strings.Cut(catalogtest.WantKind(t, err, engine.KindInvalid).Hint, "BETWEEN")
					var intact engine.ReadRequest
					_, err = fmt.Sscanf(condition, "%d AND %d", &intact.From, &intact.To)
					f.must(err)
					_, err = f.read(intact)
					f.must(err)
				}
				f.must(abandon(11, 20))
				f.Await("no finding", func() bool { return !f.finds(archive.Damaged) })
				f.moveTo("second")
				f.want(engine.ReadRequest{To: 10}, 1, 10)
				f.want(engine.ReadRequest{From: 21}, 21, 35)
				_, err := f.read(engine.ReadRequest{})
				if e := catalogtest.WantKind(t, err, engine.KindCorrupt); !strings.Contains(e.Detail, "abandoned") || f.finds(archive.Damaged) {
					t.Errorf("the finding is back, or the detail is %q", e.Detail)
				}
			})
		})
	}
}
