package decide

import (
	"math"
	"slices"
	"time"
)

// Range is the entries of a stream from First to Last.
type Range struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

func (r Range) contains(other Range) bool { return r.First <= other.First && other.Last <= r.Last }

// Backup is a complete base backup.
type Backup struct {
	Data  Range     `json:"data"` // its entries in the stream of backups
	WAL   Range     `json:"wal"`  // the entries that make it consistent
	Sum   uint32    `json:"crc32"`
	Bytes int64     `json:"bytes,omitempty"` // as stored; release 0.4 does not record it
	Time  time.Time `json:"time"`            // the time of entry WAL.Last, by the cluster's clock
}

// BytesAfter estimates the size of those entries of the backup that follow entry id.
func (b Backup) BytesAfter(id int64) int64 {
	return b.Bytes / (b.Data.Last - b.Data.First + 1) * (b.Data.Last - id)
}

// Upload is a backup that is complete in a file on its server (the spool), and not listed in State.Backups yet. Its
// WAL.Last and Time are not set.
type Upload struct {
	Backup
	Server string `json:"server"`
	Spool  string `json:"spool"` // the ID of the spool
}

// Pending reports whether there is an upload.
func (u Upload) Pending() bool { return u.Spool != "" }

// NewestBackup identifies the newest base backup by its last entry of WAL. It returns zero if there is none.
func (s State) NewestBackup() int64 {
	if len(s.Backups) == 0 {
		return 0
	}
	return s.Backups[len(s.Backups)-1].WAL.Last
}

// Usable returns the backups whose entries are all still kept. The parameters data and wal are the ranges that the two
// streams keep.
func Usable(backups []Backup, data, wal Range) []Backup {
	return slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool {
		return !data.contains(b.Data) || !wal.contains(b.WAL)
	})
}

// Keep returns the backups that are needed to restore any moment from horizon on. That always includes the newest.
func Keep(backups []Backup, horizon time.Time) []Backup {
	for len(backups) > 1 && !backups[1].Time.After(horizon) {
		backups = backups[1:]
	}
	return backups
}

// Covers reports whether backups reach back to horizon. Only then may the streams of backups and of WAL be trimmed up
// to the first of these backups (P8). Otherwise a restore may need an older backup that the streams still hold,
// although it is no longer listed.
func Covers(backups []Backup, horizon time.Time) bool {
	return len(backups) > 0 && !backups[0].Time.After(horizon)
}

// RetryAt returns when the next backup may begin after interrupted uploads, whose entries were appended between the two
// given times. Each interrupted upload takes space, and may be what brought its primary down. So retries have to slow
// down. The delay equals the time for which uploads have been failing, up to limit. It thus doubles with each failure,
// even across failovers.
func RetryAt(first, last time.Time, limit time.Duration) time.Time {
	return last.Add(min(last.Sub(first), limit))
}

// Room is the space for backups and WAL on the fullest node that still takes entries.
type Room struct {
	Free  int64 // bytes above the node's reserve
	Local int64 // if positive, the nodes keep only so many bytes of backups, and move the rest to the archive
}

// Allowance returns how many bytes a backup may have. It leaves a third of the space to WAL.
func (r Room) Allowance() int64 {
	share := r.Free / 3 * 2
	if r.Local > 0 && r.Local <= share {
		return math.MaxInt64
	}
	return share
}

// Exhausted reports whether a backup that began with room r has to stop, because the free space has shrunk so far
// that other entries need the rest.
func (r Room) Exhausted(now Room) bool { return now.Free < r.Free/4 }
