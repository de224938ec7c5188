package state

import (
	"fmt"
	"slices"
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

// A directory that is still in use must outlast any number of others, and a restart.
func TestBackupDirectories(t *testing.T) {
	l, _, _ := withIndependent(t)
	l.fold.raiseTo(Version14)
	var want []string
	for i := range BackupDirectoriesMax + 1 {
		want = append(want, fmt.Sprint("/daily/", i))
		for _, dir := range []string{want[i], "/mnt/backup", ""} {
			l.fold.change(&replication.Entry{}, &BackupRecorded{Directory: dir})
		}
	}
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if got := saved.now.LastBackup().Directories; !slices.Equal(got, append(want[2:], "/mnt/backup")) {
		t.Errorf("the directories are %q", got)
	}
}
