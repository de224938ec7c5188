package backup

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// The entries of a backup may have expired by the time of the restore, and a restore must not delete what it has just
// brought back. So a stream is created without its retention limits. The limits are marked as removed, so that CREATE
// OR ALTER does not set them either.
//
// The stream gets its limits back once its consumers with a hold exist, and only if the limits would delete no entry.
// The exception is the last step of an erasure, where the stream replaces one that had the same limits a moment ago.

// expiry counts the restored entries that the limits of their stream would delete.
type expiry struct {
	cutoff int64 // entries appended before this time are too old; 0 if there is no age limit
	held   replication.EntryID
	waits  bool // an unconfirmed consumer holds all entries for now

	old   int   // entries that are too old, and not held
	bytes int64 // the size of all entries, before compression
}

// newExpiry returns an empty expiry for the job. It relies on the consumers' holds only if the stream is restored
// under its own name, because a copy usually gets no consumers.
func (j *job) newExpiry() expiry {
	x := expiry{held: streamEnd}
	if j.RetentionMS > 0 {
		x.cutoff = time.Now().UnixMicro() - 1000*j.RetentionMS
	}
	for _, o := range j.Consumers {
		isLostReader := o.Entry < j.Base.ID && o.Workers == workers{}
		if o.Hold && !isLostReader && !j.forOldEntries {
			x.held = min(x.held, o.Entry+1)
		}
		x.waits = x.waits || o.Hold && (o.Unread || o.Unconfirmed)
	}
	return x
}

func (x *expiry) add(e *replication.Entry) {
	x.bytes += int64(e.Size())
	if e.AppendedAt < x.cutoff && e.ID < x.held {
		x.old++
	}
}

// loss describes what the limits of a restored stream would delete. It returns "" if they would delete nothing.
func (j *job) loss() string {
	switch {
	case j.expiry.old > 0:
		return fmt.Sprintf("%d of the restored entries", j.expiry.old)
	case j.isTooLarge():
		return "any restored entries beyond retention_bytes"
	}
	return ""
}

func (j *job) isTooLarge() bool { return j.RetentionBytes > 0 && j.expiry.bytes > j.RetentionBytes }

// lossTime says when the limits begin to delete. retention_bytes ignores holds.
func (j *job) lossTime() string {
	if j.expiry.waits && !j.isTooLarge() {
		return "once its consumers are confirmed"
	}
	return "within minutes"
}

// removedLimits returns the limits to mark as removed when the stream is created. The limits of an erased copy are not
// marked, because they are only deferred until the copy replaces its original.
func (r *restore) removedLimits(j *job) state.Retention {
	if j.awaitsSwap() && !r.noRetention {
		return j.RemovedRetention
	}
	limits := j.Options().Retention
	return state.Retention{Age: cmp.Or(limits.Age, j.RemovedRetention.Age), Bytes: cmp.Or(limits.Bytes, j.RemovedRetention.Bytes)}
}

// mayBeRefused reports whether a node might refuse the limits if they were set for the first time. A node may do so if
// the limits cut the histories of keys, or if the entries look like those of Replicate or walle postgres.
func (j *job) mayBeRefused() bool {
	return (state.Desc{Schema: j.Schema, Options: j.Options()}).CutsHistories() || (j.Schema == nil && !j.Shared)
}

// retain sets the retention limits of a restored stream. It does so only in the run that created the stream, or that
// completes its erasure. A later run only prints the statement, because it cannot tell an interrupted run from an
// operator's choice to keep the entries, with --no-retention or RESET.
func (r *restore) retain(ctx context.Context, j *job, existed bool) (err error) {
	limits := j.limits()
	if limits == nil || r.noRetention {
		return nil
	}
	if j.mayBeRefused() {
		limits = append(limits, "restored = true")
	}
	statement := fmt.Sprintf("ALTER STREAM %s SET (%s)", qualified(j.as), strings.Join(limits, ", "))
	switch loss := j.loss(); {
	case existed:
		var none bool
		err = r.cluster.QueryRow(ctx, "SELECT retention_ms IS NULL AND retention_bytes IS NULL FROM walle.streams WHERE name = $1",
			j.as).Scan(&none)
		if none {
			r.bar.Line(fmt.Sprintf("WARNING: stream %q has no retention. That of the backup may delete restored entries. To set it, run %s",
				j.as, statement))
		}
		return err
	case loss != "" && (j.forOldEntries || !j.justSwapped()):
		r.bar.Line(fmt.Sprintf("WARNING: stream %q has no retention, because that of the backup would delete %s. To set it, run %s",
			j.as, loss, statement))
		return nil
	case loss != "":
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: its retention deletes %s %s", j.as, loss, j.lossTime()))
	}
	_, err = r.cluster.Exec(ctx, statement)
	return err
}
