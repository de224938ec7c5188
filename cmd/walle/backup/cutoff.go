package backup

import (
	"context"
	"time"

	"github.com/walle-log/walle/replication"
)

// A cutoff is the moment at which a run ends every stream. It reads one after the other, so with all that it finds, a record
// would have payments without their orders.
//
// The time alone would not do. A writer's clock may be ahead, or may once have been, so an entry that was acknowledged
// before the run can have a later date.
type cutoff struct {
	began time.Time // of the record
	// tails has the last entries just before began. It lacks new streams, and has streamEnd for those that did not answer.
	tails map[streamKey]replication.EntryID
}

func (c cutoff) includes(key streamKey, e *replication.Entry) bool {
	return e.ID <= c.tails[key] || e.AppendedAt <= c.began.UnixMicro()
}

// followTrim deals with a trim since the run began. previous may be nil.
//
// If the backup lacks the trimmed entries, it cannot have the stream as of the cutoff. A writer may have trimmed them because
// a later snapshot has replaced them, so the stream is then read to its end. A retention depends on no later entry.
func (c *copier) followTrim(ctx context.Context, previous *stream) error {
	err := c.keepTrimmed(ctx, previous)
	if err != nil || c.Base.ID <= c.run.bases[c.key()] || c.RetentionMS > 0 || c.RetentionBytes > 0 {
		return err
	}
	c.run.cutoff.tails[c.key()] = streamEnd
	return c.run.cluster.Do(ctx, func() error { return c.copyAll(ctx) })
}
