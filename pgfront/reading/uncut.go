package reading

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/query/pgerror"
)

// acceptsSkew reports whether the session's read consistency allows streams to show different points in time.
func (rd *Reader) acceptsSkew() bool { return rd.Consistency() == engine.Recent }

// errUncut is the error for a statement whose streams could not be pinned at the same point in time. The parameters
// first and last are the names of two of those streams.
func (rd *Reader) errUncut(ctx context.Context, cause error, first, last string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if engine.KindOf(cause) == engine.KindNoQuorum {
		return cause
	}
	if trim, ok := errors.AsType[cut.TrimError](cause); ok {
		if d, exists := rd.Catalog.Snapshot().StreamByID(trim.Stream); exists {
			return errNotSerializable("Stream \"%s\" was trimmed, and cannot be read as of the transaction's snapshot.", d.Name).
				WithHint("Repeat the transaction. To keep trimmed entries readable, begin it with LOCK TABLE … IN ACCESS SHARE MODE.")
		}
	}
	const orAccept = " SET read_consistency = 'recent' accepts streams that show different times."
	hint := "Repeat the transaction."
	switch cut.DoubtOf(cause) {
	case cut.NoMajority: // an earlier statement of the transaction read with the consistency level "recent"
		hint = "Repeat the transaction, with one read_consistency for all of its statements."
	case cut.Clocks:
		hint = "Repeat the transaction. If that fails too, check NTP." + orAccept
	case cut.Ahead:
		hint = "Read all streams in one query, while at most one of them changes." + orAccept
	case cut.Claimed:
		hint = "Repeat the transaction, and claim the stream before it reads anything."
	}
	return pgerror.Newf(pgerrcode.SerializationFailure, "could not take one snapshot of streams \"%s\" and \"%s\"", first, last).
		WithDetail("An entry might be seen without an earlier one of the other stream: %v.", cause).
		WithHint("%s", hint)
}
