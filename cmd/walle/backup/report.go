package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/cmd/walle/client"
)

// report tells the cluster that the place has everything up to a time. A failure is only a warning, because the backup
// can be restored all the same. If failures go on, the cluster finds the backup overdue.
func (r *run) report(ctx context.Context, asOf time.Time) {
	// A role for backups is often read-only by default.
	_, err := r.cluster.Exec(ctx, "SET TRANSACTION READ WRITE; RECORD BACKUP AS OF "+literal(asOf.UTC().Format(time.RFC3339Nano)))
	notUpgraded := hasCode(err, syntaxError) || hasCode(err, featureNotSupported) // this node, or another one
	if err != nil && !notUpgraded {
		r.warn(fmt.Sprint("the backup is complete, but the cluster may not have recorded its time: ", client.Explain(err)))
	}
}
