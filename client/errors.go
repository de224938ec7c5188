package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/internal/pghost"
)

// Test for these errors with errors.Is.
var (
	// ErrUnknown means that an append may or may not be in the stream. The next leader finds out by reading it.
	// For Publish, see [Event.Idempotent].
	ErrUnknown = errors.New("the outcome of the append is unknown")
	// ErrNotLeader means that a claim has ended, that a replica does not lead, or that another program leads.
	ErrNotLeader = errors.New("not the leader")
	// ErrTrimmed means that the entries which a reader needs next have been trimmed.
	ErrTrimmed = errors.New("entries have been trimmed")
	// ErrDiverged means that a position is not in the stream, because the stream was dropped, recreated, restored or
	// recovered. State that was built from the earlier entries does not fit the present ones.
	ErrDiverged = errors.New("the stream has diverged")
	// ErrCorrupt means that a snapshot does not match its hash, or that an entry was not written by Replicate.
	ErrCorrupt = errors.New("the log is corrupt")
	// The function passed to [Replica.Update] returns ErrRebuild to say that it has left the state invalid.
	ErrRebuild = errors.New("the state must be rebuilt")
	// ErrNotEmpty means that [Client.Import] has found commands or a snapshot in the stream.
	ErrNotEmpty = errors.New("the stream already has a state")
	// ErrNotEnabled means that the log has not enabled the name of a command: see [Replica.Upgrade].
	ErrNotEnabled = errors.New("the command is not enabled")
	// ErrOutdated means that an instance's State.Commands lacks a name that the log has enabled, or that Upgrade
	// would enable.
	ErrOutdated = errors.New("the program is outdated")
	// ErrClosed means that the Client or the Replica was closed.
	ErrClosed = errors.New("closed")
)

// SQLSTATEs that the package acts on.
const (
	codeFenced     = "WA001"
	codeStale      = "WA002"
	codeDiverged   = "WA004"
	codeNotClaimed = "55000"
	codeHeld       = "55P03"
	codeNoStream   = "42P01"
	codeNoColumn   = "42703"
	codeNoFunction = "42883"
	codeDenied     = "42501"
	codeExists     = "23505"
	codeOutOfRange = "22003"
	codeRepeat     = "40001"
	codeDiskFull   = "53100"
	codeLost       = "XX001"
	codeNoMemory   = "53200"
	codeLimit      = "54000"
)

// serverError shows the DETAIL and the HINT, which the message of a PgError leaves out.
type serverError struct{ *pgconn.PgError }

func newServerError(msg *pgproto3.ErrorResponse) serverError {
	return serverError{pgconn.ErrorResponseToPgError(msg)}
}

func (e serverError) Unwrap() error { return e.PgError }

func (e serverError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("%s (SQLSTATE %s) %s", e.Message, e.Code, strings.TrimSpace(e.Detail+" "+e.Hint)))
}

// isNodeFailure reports whether the error is about the node or the session, and not about the statement.
func (e serverError) isNodeFailure() bool {
	return pghost.NodeFailed(e) || e.SeverityUnlocalized == "FATAL" || hasCode(e, "57014", codeRepeat)
}

// sqlState returns the SQLSTATE of err, or the empty string if err does not come from the cluster.
func sqlState(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code
	}
	return ""
}

func hasCode(err error, codes ...string) bool { return slices.Contains(codes, sqlState(err)) }

// isTrimmed reports whether a node has refused to read trimmed entries.
func isTrimmed(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.ConstraintName == "first_entry_id"
}

// isReplanned reports whether a statement's columns have changed between its Parse and its Execute.
func isReplanned(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Routine == "RevalidateCachedQuery"
}

// unknown is the error of an append that may have been committed. It does not wrap ErrNotLeader, because that error
// promises that nothing was appended.
func unknown(cause error) error {
	if errors.Is(cause, ErrNotLeader) {
		return fmt.Errorf("%w: %v", ErrUnknown, cause)
	}
	return fmt.Errorf("%w: %w", ErrUnknown, cause)
}
