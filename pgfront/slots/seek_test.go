package slots

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/logical"
)

// No position of a slot may rest on a trim that only one replica has.
func TestSlotMeetsFailedTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 4)
		view := &cluster.View{Catalog: f.Catalogs[0], Engine: f.Nodes[0].Engine}
		c := &cursor{manager: &Manager{Cluster: view}, temporary: new(temporarySlot), stream: f.PlaceWithFailedTrim()}
		if stream, err := c.readBounds(f.Ctx); engine.KindOf(err) != engine.KindNoQuorum {
			t.Errorf("a new slot begins with entry %d: %v", stream.First, err)
		}
		if err := c.checkUnbound(f.Ctx, logical.Stream{First: 2}); engine.KindOf(err) != engine.KindNoQuorum {
			t.Errorf("an unbound slot is bound after entry %d: %v", c.temporary.Confirmed, err)
		}
		if last, err := c.WholeGroups(f.Ctx, 3); engine.KindOf(err) != engine.KindNoQuorum {
			t.Errorf("entry %d counts as the end of a group, unread: %v", last, err)
		}
	})
}
