package catalog_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// A reservation must not rewrite the catalog on disk, unless a node waits for that.
func TestReservationIsSavedLater(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 3, 0, 0)
		f.Founders, f.SavePause = 3, time.Millisecond
		for i := range 3 {
			f.Open(i)
		}
		f.Agree()
		c, node := f.Catalogs[0], f.Nodes[1]
		schema := &state.Schema{Table: true, Columns: []state.Column{{Name: "id"}}, Counter: &state.Counter{Column: 1, Start: 1}}
		d, _, err := c.Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "t", Shared: true, Schema: schema})
		if err != nil {
			t.Fatal(err)
		}
		onDisk := func() []byte {
			<-time.After(time.Second)
			saved, _, _ := node.Store.Meta("catalog")
			return saved
		}
		before := onDisk()
		if _, err := c.Propose(f.Ctx, "append", &state.NumbersReserved{ID: d.ID, Owner: 1, Count: 1}); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(onDisk(), before) {
			t.Error("the catalog was saved for a reservation")
		}
		if err := c.AwaitSavedOn(f.Ctx, node.Peer.ID, c.Snapshot().Version()); err != nil || bytes.Equal(onDisk(), before) {
			t.Errorf("the catalog is not saved on demand (%v)", err)
		}
	})
}
