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

// A recovered cluster may add to its backup without --accept-rollback (rollback.go). The next scheduled prune could
// then remove the only copy of the entries that the recovery lost. If the recovery was a rehearsal on a clone, the
// prune would even damage the backup of the original. So the first run that sees a recovery starts a grace period,
// during which --keep is at least a week.
//
// The run does not check whether anything was lost, because the records may show a loss only later. A stream with no
// replica left stays in the records until the operator drops it. And a recovery during a run leaves a record that
// still has the entries which the recovery discarded.

const (
	graceName = "recovered"

	// gracePeriod is long enough for the original cluster to report its backup as overdue, if a clone has taken over
	// the backup and the original's runs are refused.
	gracePeriod = 7 * 24 * time.Hour
)

// grace is the content of the file graceName. The zero value is a period that is over.
type grace struct {
	Token string // the time of the last record before the recovery; --accept-rollback ends the period with it
	Until time.Time
}

// applyGrace raises r.keep during a grace period. If this run starts or ends a period, applyGrace returns the new
// state. The caller must save that state before the record, because no later run would see the recovery again. If the
// file of the period is damaged, a new period starts.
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

// readGrace returns the grace period that is stored in the backup, if any.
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

// isRecoveredBetween reports whether the new record shows a recovery, of the catalog or of a stream, that the previous
// record does not show.
func isRecoveredBetween(previous, now *record) bool {
	// A recovery of the catalog skips many ids, but so does a large number of ordinary changes. A recovery also gives
	// the streams new recovery points. So the skipped ids decide only if no stream of the previous record was read
	// completely.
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
