package reading

import (
	"context"
	"time"

	"github.com/walle-log/walle/replication"
)

type fetchDeadlineKey struct{}

// WithFetchDeadline returns the context for a FETCH that waits for the rows of tails until a deadline. A zero deadline
// means no limit.
func WithFetchDeadline(ctx context.Context, deadline time.Time) context.Context {
	return context.WithValue(ctx, fetchDeadlineKey{}, deadline)
}

// FetchDeadline returns the argument of WithFetchDeadline, or zero.
func FetchDeadline(ctx context.Context) time.Time {
	deadline, _ := ctx.Value(fetchDeadlineKey{}).(time.Time)
	return deadline
}

// fetchEnd records where a stream ended when a FETCH passed its deadline. A FETCH that is late must still return the
// entries that already exist, because its client treats a short result as the end of the stream. But it must not keep
// reading entries that arrive later.
type fetchEnd struct {
	deadline time.Time // the deadline of that FETCH
	commit   replication.EntryID
}

// isPassed reports whether a tail that has read up to the given entry has to pause.
func (e *fetchEnd) isPassed(ctx context.Context, r *Stream, last replication.EntryID) bool {
	deadline := FetchDeadline(ctx)
	if deadline.IsZero() || time.Now().Before(deadline) {
		return false
	}
	if !deadline.Equal(e.deadline) {
		known, _ := r.reader.Engine.Known(r.desc.ID)
		*e = fetchEnd{deadline, max(known.Commit, last)}
	}
	return last > e.commit
}
