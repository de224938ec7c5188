package state

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// Neither a long run nor a wrong clock may hide the newest backup.
func TestLastBackupIsNewest(t *testing.T) {
	f := NewFold(nil)
	for _, run := range []struct{ began, ended, want int64 }{
		{20, 21, 20},
		{10, 30, 20},    // a long run
		{900, 901, 900}, // the clocks have jumped
		{40, 41, 40},    // and are right again
	} {
		f.change(&replication.Entry{AppendedAt: run.ended}, &BackupRecorded{AsOf: run.began})
		if got := f.Now().LastBackup().AsOf; got != run.want {
			t.Errorf("%+v: got %d", run, got)
		}
	}
}
