package main

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// Backups that have stopped must show on every node, and change the exit code only for an operator who has asked for that.
func TestStatusOfBackups_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t}
	w.nodes, w.processes, w.conn, _ = trio(t)
	w.wantMetrics("walle_backup_overdue 0", "walle_backup_timestamp_seconds 0")

	w.exec("ALTER CLUSTER SET (max_backup_age = '1h')")
	w.wantStatus(nil, 3, "no complete backup has been recorded")
	w.wantMetrics("walle_backup_overdue 1")

	w.exec("RECORD BACKUP AS OF '2001-09-09 01:46:40+00'")
	w.wantStatus(nil, 3, "Last backup: 2001-09-09 01:46:40 UTC", "A backup is overdue")
	w.wantStatus([]string{"--wait"}, exitOK, "DEGRADED")

	w.exec("ALTER CLUSTER SET (max_backup_age = -1)")
	w.wantStatus([]string{"--json"}, exitOK, `"last_backup"`)
	w.wantMetrics("walle_backup_overdue 0")

	w.exec("ALTER CLUSTER RESET (max_backup_age)")
	w.wantStatus(nil, exitOK, "Note: A backup is overdue")
	w.wantMetrics("walle_backup_overdue 1", "walle_backup_timestamp_seconds 1e+09")

	launch(t, "backup", "--dsn", w.nodes[0].dsn(), t.TempDir()).wantExit(exitOK)
	w.wantMetrics("walle_backup_overdue 0")
	w.wantRow("SELECT count(*)::text FROM walle.health WHERE problem = 'backup_overdue'", "0")

	w.processes[0].kill()
	w.processes[1].kill()
	w.wantStatus(nil, 4, "Last backup: ")
}
