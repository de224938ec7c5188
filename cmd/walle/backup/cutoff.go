package backup

import (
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
