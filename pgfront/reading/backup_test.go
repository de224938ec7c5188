package reading

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// The node hears of a failed trim between a backup's pin and its question for the beginning.
func TestBackupMeetsFailedTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 4)
		d := f.PlaceWithFailedTrim()
		pin := &engine.Pin{End: engine.End{Bounds: engine.Bounds{First: 1, Commit: 5}, Confirmed: true}}
		for _, local := range []bool{false, true} {
			r := &backupRelation{local: local}
			if base, err := r.base(f.Ctx, f.Nodes[0].Engine, &d, pin); engine.KindOf(err) != engine.KindNoQuorum {
				t.Errorf("local %t: the backup begins after entry %d: %v", local, base.ID, err)
			}
		}
	})
}
