package backup

import (
	"context"
	"time"

	"github.com/walle-log/walle/replication"
)

// cutoff is the moment at which a run ends every stream. A run reads the streams one after another. If it took all
// entries that it found, a record could contain payments without their orders.
//
// A time alone is not enough. A writer's clock may be ahead, or may have been ahead earlier, so an entry that was
// acknowledged before the run can have a later timestamp.
type cutoff struct {
	began time.Time // the time of the record
	// tails holds each stream's last entry just before began. It omits newer streams, and has streamEnd for streams
	// that did not answer.
	tails map[streamKey]replication.EntryID
}

func (c cutoff) includes(key streamKey, e *replication.Entry) bool {
	return e.ID <= c.tails[key] || e.AppendedAt <= c.began.UnixMicro()
}

// followTrim handles a trim that happened after the run began. previous may be nil.
//
// If the backup lacks the trimmed entries, it cannot hold the stream as of the cutoff. A writer may have trimmed them
// because a later snapshot replaced them, so followTrim then reads the stream to its end. That is unnecessary for a
// stream with retention, since retention does not depend on later entries.
func (c *copier) followTrim(ctx context.Context, previous *stream) error {
	err := c.keepTrimmed(ctx, previous)
	if err != nil || c.Base.ID <= c.run.bases[c.key()] || c.RetentionMS > 0 || c.RetentionBytes > 0 {
		return err
	}
	c.run.cutoff.tails[c.key()] = streamEnd
	return c.run.cluster.Do(ctx, func() error { return c.copyAll(ctx) })
}
