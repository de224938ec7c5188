package archiver

import (
	"context"
	"errors"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// Records show a fork, but a history may end between an upload and its record:
//
//  1. The disks are copied. The cluster takes more entries, uploads them, and stops before it writes the record.
//  2. It is rolled back to the copies, and finds no rival.
//  3. A restore follows the objects beyond the record, and returns entries that the stream does not have.
//
// So on each new timeline, a visit compares the objects after the archive's end with the stream.

// strayCheck says where and when a stream's objects were compared.
type strayCheck struct {
	at       state.LocationID
	timeline timeline.ID
}

// findStrays marks the location as contested if an object beyond the archive's end is from another history.
func (v *visit) findStrays(ctx context.Context) error {
	st := v.stream
	check := strayCheck{st.Location.ID, v.snapshot.Archive().Timelines.Current()}
	if v.plan.strays == check || check.timeline == 0 || st.Contested {
		return nil
	}
	listed, err := st.Folder.List(ctx, st.Extent().Last.ID+1)
	if err != nil {
		return err
	}
	for _, n := range listed.Names {
		if stray, err := v.isStray(ctx, n); err != nil {
			return err
		} else if stray {
			return v.change(ctx, state.ArchiveChanged{Action: state.Contest, Location: st.Location})
		}
	}
	v.plan.strays = check
	return nil
}

// isStray reports whether the stream contradicts an object. One of this history has only committed entries, unless a
// recovery has lost them.
func (v *visit) isStray(ctx context.Context, n object.Name) (bool, error) {
	st := v.stream
	if n.Recovered < st.Config.Recovered {
		return false, nil
	}
	commit, err := v.cfg.Engine.ReadPoint(ctx, st.ID, st.Config)
	if err != nil || n.Last > commit {
		return err == nil, err
	}
	switch err := v.compareChain(ctx, n); {
	case engine.KindOf(err) == engine.KindTrimmed || engine.KindOf(err) == engine.KindCorrupt: // nothing is left to compare
		return false, nil
	case errors.As(err, new(*archive.DamageError)):
		return true, nil
	default:
		return false, err
	}
}
