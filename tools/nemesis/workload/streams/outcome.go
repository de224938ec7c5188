package streams

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// errNotSent wraps the error of an append that ended before it was sent.
type errNotSent struct{ error }

func (e errNotSent) Unwrap() error { return e.error }

// These errors of an INSERT with explicit entry ids concern an earlier try, not the current one.
var (
	errThere   = errors.New("an earlier try has appended it")
	errTrimmed = errors.New("the entries are trimmed, and can't be compared")
)

// errAbsent wraps the error of an INSERT whose ids belong to other entries, or would leave a
// hole.
type errAbsent struct{ error }

func (e errAbsent) Unwrap() error { return e.error }

// outcomeOf is what an error says about an append, according to docs/sql/append.md.
func outcomeOf(err error) history.Outcome {
	var notSent errNotSent
	var absent errAbsent
	var refused *pgconn.PgError
	switch {
	case err == nil:
		return history.Applied
	case errors.As(err, &notSent):
		return history.NotApplied
	case errors.Is(err, errThere):
		return history.Present
	case errors.As(err, &absent):
		return history.Absent
	case errors.As(err, &refused):
		if refused.Code == "08007" || refused.Code == "57P01" {
			return history.Unknown
		}
		return history.NotApplied
	}
	// Do not trust pgconn.SafeToRetry here. For a COMMIT whose connection breaks before the answer, it wrongly says
	// that nothing was sent (pgx 5.12.0, "conn closed").
	return history.Unknown
}
