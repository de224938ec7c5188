package failure

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/pgerror"
)

// Ended returns the cause for which ctx ended, if err is merely a result of that. Otherwise it returns err.
func Ended(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || engine.KindOf(err) == engine.KindUnknown {
		return err // an unknown outcome must stay unknown, whatever ended the wait
	}
	kind := engine.KindOf(err)
	var failed *engine.Error
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, &failed) && kind == engine.KindCancelled || isCancelled(err) {
		if told, ok := errors.AsType[*pgerror.Error](context.Cause(ctx)); ok {
			return told
		}
	}
	return err
}

// isCancelled reports whether err is the generic 57014 of package query, which does not know the cause of a
// cancellation.
func isCancelled(err error) bool {
	var told *pgerror.Error
	return errors.As(err, &told) && told.Code == ErrCancelled.Code && told.Detail == ""
}

// ByRequest reports whether the client or an operator has cancelled a statement. A timeout has the same SQLSTATE.
func ByRequest(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return ok && told.Code == ErrCancelled.Code && told.Message == ErrCancelled.Message
}

// WholeStreamError is like engine.Named, for an operation on a whole stream. It reports a failure of the archive
// without naming an entry.
func WholeStreamError(err error, stream string) error {
	if failed := archive.Failure(err); failed != nil {
		return pgerror.Newf(pgerrcode.IOError, "could not %s stream \"%s\"", failed.Op, stream).
			WithDetail("%s", failed.Detail).WithHint("%s", failed.Hint)
	}
	return engine.Named(err, stream)
}
