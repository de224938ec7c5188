package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// DefaultMaxBackupAge lets a daily backup take up to a day.
const DefaultMaxBackupAge = 48 * time.Hour

// LastBackup is what a cluster knows of its backups. It is not part of a Dump: a restored cluster has no backup yet.
type LastBackup struct {
	// AsOf is when the newest complete backup began, in µs since 1970; 0 if there is none. That backup has all that was
	// acknowledged by then.
	AsOf int64
	// MaxAge is the option max_backup_age: 0 if it is not set, or NoLimit.
	MaxAge time.Duration
	// Directories are the paths to which the latest backups were written, without duplicates and with the newest
	// last. If one of them contains no backup now, its volume may not be mounted.
	Directories []string
}

// Limits of LastBackup.Directories.
const (
	BackupDirectoriesMax = 64
	BackupPathMax        = 1024 // bytes
)

// LastBackup returns what the cluster knows of its backups.
func (s *Snapshot) LastBackup() LastBackup { return s.backup }

// Limit returns the age at which the last backup counts as overdue, or NoLimit.
func (b LastBackup) Limit() time.Duration { return cmp.Or(b.MaxAge, DefaultMaxBackupAge) }

// IsRequired reports whether an operator has asked for backups, by setting a limit.
func (b LastBackup) IsRequired() bool { return b.MaxAge > 0 }

// IsOverdue reports whether the backups have stopped, or are required and have never begun.
func (b LastBackup) IsOverdue(now time.Time) bool {
	if b.AsOf == 0 {
		return b.IsRequired()
	}
	return b.MaxAge != NoLimit && now.Sub(time.UnixMicro(b.AsOf)) > b.Limit()
}

// BackupRecorded says that a backup is complete.
type BackupRecorded struct {
	AsOf      int64  // as in LastBackup
	Directory string // "" if the backup is not in a directory; needs Version14
}

// recordBackup records a completed backup. It keeps the later of the two times, because a long backup may end after a
// short one that began later. But it replaces a time that is in the future. Otherwise one backup during a jump of the
// clocks would hide all later backups.
func (f *Fold) recordBackup(e *replication.Entry, c *BackupRecorded) Outcome {
	if last := f.now.backup.AsOf; c.AsOf > last || last > e.AppendedAt {
		f.now.backup.AsOf = c.AsOf
	}
	if c.Directory != "" && f.now.cluster >= Version14 {
		others := slices.DeleteFunc(slices.Clone(f.now.backup.Directories), func(dir string) bool { return dir == c.Directory })
		f.now.backup.Directories = append(others[max(0, len(others)+1-BackupDirectoriesMax):], c.Directory)
	}
	return Outcome{}
}

// MaxBackupAgeSet sets or resets the option max_backup_age.
type MaxBackupAgeSet struct {
	MaxAge time.Duration // as in LastBackup
}

func (f *Fold) setMaxBackupAge(c *MaxBackupAgeSet) Outcome {
	f.now.backup.MaxAge = c.MaxAge
	return Outcome{}
}
