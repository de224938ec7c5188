package health

import (
	"fmt"
	"time"
)

// BackupOverdue says that the last complete backup is older than max_backup_age.
const BackupOverdue Problem = "backup_overdue"

// backups reports an overdue backup. That changes the verdict only if an operator has set the limit: the default cannot
// know the schedule, and a single backup by hand must not make a cluster degraded two days later.
func (d *diagnosis) backups() {
	b := d.latest.LastBackup()
	if !b.IsOverdue(d.timeOfDay) {
		return
	}
	f := Finding{Problem: BackupOverdue, Reason: "max_backup_age is set, but no complete backup has been recorded.",
		NextStep: "Run walle backup, and check its schedule. If you back up less often, " +
			"run ALTER CLUSTER SET (max_backup_age = '8d'); -1 turns the check off."}
	if b.AsOf != 0 {
		f.Reason = fmt.Sprintf("A backup is overdue: the last complete one began at %s UTC, over %v ago.",
			time.UnixMicro(b.AsOf).UTC().Format(time.DateTime), b.Limit())
	}
	if b.IsRequired() {
		f.Status = Degraded
	}
	d.add(f)
}
