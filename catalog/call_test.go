package catalog_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// Nodes go by the members of the catalog that a peer tells them. A move that is not committed may still be replaced by
// another one with the same number.
func TestUncommittedMoveOfCatalogIsNotTold(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 4, 3, 0)
		f.PlaceOnJoined()
		before := f.Agree().System()
		f.CrashDuring(&state.StreamMoved{
			ID: replication.SystemStream, From: before.Number, Members: []replication.NodeID{f.Nodes[3].Peer.ID}, Old: before.Members,
		})
		f.Start(0)
		if recalled := f.Catalogs[0].Snapshot().System(); recalled.Number != before.Number+1 {
			t.Fatalf("the log of n1 does not have the move: %v", recalled)
		}
		if told := f.Catalogs[0].ToldSystem(); told.Number != before.Number {
			t.Errorf("n1 tells %v, but only %v is committed", told, before)
		}
	})
}
