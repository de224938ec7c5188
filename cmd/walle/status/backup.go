package status

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// addLastBackup adds the time of the last backup. It ignores failures, which must not change the verdict.
func (r *report) addLastBackup(ctx context.Context, conn *pgx.Conn) {
	_ = conn.QueryRow(ctx, "SELECT as_of FROM walle.last_backup", pgx.QueryExecModeExec).Scan(&r.LastBackup)
}

func (r report) backupLines() []string {
	if r.LastBackup == nil {
		return nil
	}
	return []string{"Last backup: " + r.LastBackup.UTC().Format(time.DateTime) + " UTC"}
}
