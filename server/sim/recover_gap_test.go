package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A node has read changes of the catalog from others, and its own replica has not fetched them yet. A cluster that is
// recovered from it must serve, and have these changes.
func TestRecoverFromCatalogWithGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, _ := far(3)
		w := sessions[0].process.host.world
		survivor, others := w.hosts[2], w.hosts[:2]
		survivor.shut()
		for i := range 5 {
			if _, _, err := sessions[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: fmt.Sprint("s", i)}); err != nil {
				t.Fatal(err)
			}
		}
		for _, h := range others { // no writer has the changes in memory any more
			h.shut()
			h.start()
		}
		survivor.slowCopies(stalled)
		survivor.start()
		time.Sleep(10 * time.Second)
		survivor.shut()
		if l, _, _ := survivor.state.streams.Load(replication.SystemStream); len(l.State.Gaps) == 0 {
			t.Error("the replica has no gap")
		}
		for _, h := range others {
			h.shut()
		}
		if err := survivor.recoverCatalog(others); err != nil {
			t.Fatal(err)
		}
		survivor.start()
		defer survivor.shut()
		if s, err := newSession(survivor.running()).catalog.Refresh(t.Context()); err != nil || s.Len() != 5 {
			t.Errorf("the recovered node does not know all streams: %v", err)
		}
	})
}
