package archiver_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/sequencer"
)

// An eviction restarts no version. While the store is away, a member gets the index from another one, and only the keys
// whose latest entry is evicted take no appends. Such a failure stops the appends that its session has sent behind it.
func TestVersionsOfEvictedKeys(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	run(t, 3, func(t *testing.T, f *fixture) {
		const text, bigint = 25, 20
		columns := []state.Column{{Name: "k", Type: text, NotNull: true}, {Name: state.VersionColumn, Type: bigint, NotNull: true}}
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{
			Name: "events", Shared: true, Schema: &state.Schema{Columns: columns, Key: 1, Version: 2},
			Options: state.Options{Local: state.Retention{Age: time.Millisecond}},
		})
		f.must(err)
		open := func(i int) (*keys.Index, *sequencer.Service) {
			n := f.Nodes[i]
			x := keys.Open(keys.Config{Self: n.Peer.ID, Engine: n.Engine, Storage: n.Store, Dir: segment.Disk(dirs[i])}, f.Catalogs[i])
			x.Register(n.Calls)
			return x, sequencer.Open(sequencer.Config{
				Self: n.Peer.ID, Engine: n.Engine, Catalog: f.Catalogs[i], Keys: x, Peers: n.Net, Random: rand.Uint64,
			})
		}
		index, service := open(0)
		defer index.Close()
		start := func(session *sequencer.Session, key string) <-chan sequencer.Result {
			b, done := row.NewBuilder(nil), make(chan sequencer.Result, 1)
			b.Add([]byte(key))
			b.Add(make([]byte, 8))
			req := sequencer.Request{Stream: d.ID, Name: d.Name, Rows: [][]byte{b.Bytes()}}
			if err := session.Append(f.Ctx, req, func(r sequencer.Result) { done <- r }); err != nil {
				done <- sequencer.Result{AppendResult: engine.AppendResult{Err: err}}
			}
			return done
		}
		wantVersion := func(key string, version int64) {
			t.Helper()
			if r := <-start(service.NewSession(), key); r.Err != nil || !slices.Equal(r.Versions, []int64{version}) {
				t.Errorf("key %s gets version %v, %v; want %d", key, r.Versions, r.Err, version)
			}
		}
		wantVersion("old", 1)
		wantVersion("old", 2)
		service.Close()
		f.Await("the eviction", func() bool { return f.localIs(d, 3) && index.Progress(d.ID, segment.Key).Indexed == 2 })

		f.store.Away.Store(true)
		copied, service := open(1)
		defer copied.Close()
		defer service.Close()
		f.Await("a copy of the index", func() bool { return copied.Progress(d.ID, segment.Key).Indexed == 2 })
		pipeline := service.NewSession()
		failed, behind := start(pipeline, "old"), start(pipeline, "new")
		catalogtest.WantKind(t, (<-failed).Err, engine.KindIO)
		catalogtest.WantKind(t, (<-behind).Err, engine.KindBusy)
		wantVersion("new", 1)

		f.store.Away.Store(false)
		f.settle()
		wantVersion("old", 3)
	})
}
