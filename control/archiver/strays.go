package archiver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
)

// A stray is an object that another history of the cluster uploaded. Records normally reveal such a fork, but a
// history may end between an upload and its record:
//
//  1. The disks are copied. The cluster takes more entries, uploads them, and stops before it writes the record.
//  2. It is rolled back to the copies, and finds no rival.
//  3. A restore follows the objects beyond the record, and returns entries that the stream does not have.
//
// So on each new timeline, a visit compares the objects after the archive's end with the stream. If this cluster was
// started from copied disks, the original cluster may still be running, and may upload a stray later. So the check is
// repeated, less and less often, and with each upload.

// strayCheck is the schedule of the search for strays, for one location and timeline.
type strayCheck struct {
	at       state.LocationID
	timeline timeline.ID
	next     time.Time
	pause    backoff.Delay
}

// findStrays compares the objects beyond the archive's end with the stream, if that is due.
func (v *visit) findStrays(ctx context.Context) error {
	st, check, own := v.stream, &v.plan.strays, v.snapshot.Archive().Timelines.Current()
	if check.at != st.Location.ID || check.timeline != own {
		*check = strayCheck{at: st.Location.ID, timeline: own, pause: backoff.Delay{Min: checkTicks * v.cfg.Tick, Max: scrubTicks * v.cfg.Tick}}
	}
	if time.Now().Before(check.next) || own == 0 || st.Contested {
		return nil
	}
	listed, err := st.Folder.List(ctx, st.Extent().Last.ID+1)
	if err != nil {
		return err
	}
	if err := v.contestStrays(ctx, listed.Names); err != nil {
		return err
	}
	check.next = time.Now().Add(check.pause.Next())
	return nil
}

// contestStrays marks the location as contested if any of the listed objects comes from another history.
func (v *visit) contestStrays(ctx context.Context, listed []object.Name) error {
	for _, n := range listed {
		if stray, err := v.isStray(ctx, n); err != nil {
			return err
		} else if stray {
			return v.change(ctx, state.ArchiveChanged{Action: state.Contest, Location: v.stream.Location})
		}
	}
	return nil
}

// isStray reports whether an object beyond the archive's end is the first sign of another history. An object of this
// history has only committed entries, unless a recovery has lost them.
func (v *visit) isStray(ctx context.Context, n object.Name) (bool, error) {
	st := v.stream
	if st.Contested || n.Last <= st.Extent().Last.ID || n.Recovered < st.Config.Recovered || slices.Contains(v.verified, n) {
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
