package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/walle-log/walle/cmd/walle/client"
)

// reportedName is a file with the time of the last run that the cluster has recorded. A record cannot say that itself,
// because it is written before the report, which may fail.
const reportedName = "reported"

// report tells the cluster that the place has everything up to a time. A failure is only a warning, because the backup
// can be restored all the same. If failures go on, the cluster finds the backup overdue.
func (r *run) report(ctx context.Context, asOf time.Time) {
	// A role for backups is often read-only by default.
	_, err := r.cluster.Exec(ctx, "SET TRANSACTION READ WRITE; RECORD BACKUP AS OF "+literal(asOf.UTC().Format(time.RFC3339Nano)))
	notUpgraded := hasCode(err, syntaxError) || hasCode(err, featureNotSupported) // this node, or another one
	if err != nil && !notUpgraded {
		r.warn(fmt.Sprint("the backup is complete, but the cluster may not have recorded its time: ", client.Explain(err)))
	}
	if err != nil {
		return
	}
	if err := r.place.Put(ctx, reportedName, []byte(timeText(asOf))); err != nil {
		r.warn(fmt.Sprint("the backup is complete, but the next run is less sure to recognize a clone: ", err))
	}
}

// lostReport describes the contradiction if the previous run was reported, and this cluster does not know of it.
func (r *run) lostReport(ctx context.Context, previous, now time.Time) (string, error) {
	reported, err := r.place.Get(ctx, reportedName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if string(reported) != timeText(previous) || previous.After(now) { // a cluster does not keep a time in the future
		return "", nil
	}
	var known *time.Time
	err = r.cluster.QueryRow(ctx, "SELECT as_of FROM walle.last_backup").Scan(&known)
	if err != nil && !hasCode(err, undefinedTable) { // a node from before reports has had none
		return "", err
	}
	if known == nil || known.Before(previous) {
		return "it does not know of that backup", nil
	}
	return "", nil
}
