package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
)

// A recovered cluster adds to its backup without a token (rollback.go), so a timer's next prune would remove what may
// be the only copy of the entries that the recovery has lost. And if the recovery was a rehearsal on a clone, that is
// the backup of the original. So the first run that sees a recovery begins a grace period, in which --keep is at least
// a week.
//
// It does not ask what was lost, because the records may show that only later. A stream that has no replica left stays
// in them until the operator drops it, and a recovery during a run leaves a record with the entries that it has dropped.

const (
	graceName = "recovered"

	// gracePeriod is long enough for the original of a clone, whose runs are refused, to report its backup as overdue.
	gracePeriod = 7 * 24 * time.Hour
)

// grace is the content of the file graceName. The zero value is a period that is over.
type grace struct {
	Token string // the time of the last record before the recovery; --accept-rollback ends the period with it
	Until time.Time
}

// applyGrace raises r.keep during a grace period. If this run begins or ends one, it returns the new state, which has to
// be saved before the record: no later run would see the recovery again. A damaged file begins a new period.
func (r *run) applyGrace(ctx context.Context, previous, now *record) (changed *grace, err error) {
	if previous == nil {
		return nil, nil
	}
	g, err := readGrace(ctx, r.place)
	if errors.Is(err, errDamaged) || (err == nil && isRecoveredBetween(previous, now)) {
		g = grace{Token: timeText(previous.Began), Until: now.Began.Add(gracePeriod)}
		changed = &g
	} else if err != nil {
		return nil, err
	}
	if g.Token != "" && g.Token == r.acceptRollback {
		return &grace{}, nil
	}
	isOver := now.Began.After(g.Until) && time.Now().After(g.Until) // as in expired, both clocks must agree
	if r.prune && r.keep < gracePeriod && !isOver {
		r.keep = gracePeriod
		r.warn(fmt.Sprintf("the backup of %s precedes a recovery, and may have the only copy of lost entries. "+
			"Until %s, --prune keeps the last 7 days. If a clone was recovered, give the clone another destination. "+
			"To prune as usual, run the command once with --accept-rollback %[1]s", g.Token, timeText(g.Until)))
	}
	return changed, nil
}

// readGrace returns the period that the place has, if any.
func readGrace(ctx context.Context, p place.Place) (g grace, _ error) {
	data, err := p.Get(ctx, graceName)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return g, err
	}
	if json.Unmarshal(data, &g) != nil {
		return g, errDamaged
	}
	return g, nil
}

// save does nothing if g is nil.
func (g *grace) save(ctx context.Context, p place.Place) error {
	if g == nil {
		return nil
	}
	data, err := json.Marshal(g)
	if err != nil {
		return err
	}
	return p.Put(ctx, graceName, data)
}

// isRecoveredBetween reports whether now shows a recovery, of the catalog or of a stream, that previous does not.
func isRecoveredBetween(previous, now *record) bool {
	// A recovery of the catalog skips ids. So do many changes, but those leave the streams without a new point.
	skipped := now.Settled > previous.Settled+state.RecoveryGap/2
	saved := previous.byKey()
	for _, s := range now.Streams {
		if before := saved[s.key()]; before != nil {
			if before.lacksRecovery(s.Recoveries) {
				return true
			}
			skipped = skipped && s.Incomplete
		}
	}
	return skipped
}
