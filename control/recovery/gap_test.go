package recovery_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
)

// A node's stream must be found however many changes the catalog has missed, and its terms must not grow with them.
func TestRecoverBeyondGap(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		f.Kill(0)
		f.SkipIDs(3, 1<<33)
		d, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "late", Members: []string{"n4"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, d, "found")
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.Start(3)
		found := f.AwaitComplete(0, fmt.Sprint("lost_and_found_", d.ID), 1)
		f.WantEntries(0, found, "found")
		if next := f.Create(0, "next"); next.ID <= d.ID || found.Config.Recovered > 2*state.RecoveryGap {
			t.Errorf("stream %d follows %d, which has %v", next.ID, d.ID, found.Config)
		}
	})
}
