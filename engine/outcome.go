package engine

import (
	"context"
	"errors"

	"github.com/walle-log/walle/engine/restore"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// This file is the only place that turns errors of the layers below into a Kind.

// kindOfReply returns the kind for the outcome of a group; ok is true if the group was applied. An unknown outcome
// always gets KindUnknown, whatever its cause.
func kindOfReply(r replication.Reply) (kind Kind, ok bool) {
	switch r.Outcome {
	case replication.Applied:
		return KindInternal, true
	case replication.Unknown:
		return KindUnknown, false
	}
	switch r.Why {
	case replication.CauseFenced:
		return KindFenced, false
	case replication.CauseNoQuorum, replication.CauseTimeout:
		return KindNoQuorum, false
	case replication.CauseClosed:
		return KindNotClaimed, false
	case replication.CauseNoSpace:
		return KindDiskFull, false
	case replication.CauseRisen:
		return KindRisen, false
	case replication.CauseFull, replication.CauseMoved:
		// CauseMoved: the group would not have got its predicted id, because an earlier
		// one was refused.
		return KindBusy, false
	}
	return KindInternal, false
}

// kindOfCause returns the kind for the cause of a failed claim.
func kindOfCause(c replication.Cause) Kind {
	switch c {
	case replication.CauseHeld:
		return KindHeld
	case replication.CauseFenced:
		return KindFenced
	case replication.CauseStale:
		return KindStale
	case replication.CauseRole:
		return KindForeignToken
	case replication.CauseNoQuorum, replication.CauseTimeout:
		return KindNoQuorum
	case replication.CauseClosed:
		return KindShuttingDown
	case replication.CauseFull:
		return KindBusy
	}
	return KindInternal
}

// failure turns the error of an operation into an *Error.
func (e *Engine) failure(op string, id replication.StreamID, err error) *Error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	out := &Error{Op: op, Stream: id, Kind: KindInternal, Err: err}
	var claim *node.ClaimError
	var corrupt *store.CorruptError
	var missing *store.MissingError
	switch {
	case errors.As(err, &claim):
		out.Kind, out.Term, out.Remaining = kindOfCause(claim.Cause), claim.Term, claim.Remaining
		out.Holder, out.Node = claim.Holder.String(), claim.Claim.Node
		if claim.Reason == replication.RefusedStale {
			out.Attempt = claim.Holder.Attempt().Number
		}
		if claim.Reason == replication.RefusedUnknown {
			out.Kind = KindNoStream
		}
		if claim.Reason == replication.RefusedConfig && out.Kind == KindFenced {
			out.Detail = "The stream was recovered after the writer's lease had expired."
		}
	case errors.As(err, &corrupt):
		out.Kind, out.Entry = KindCorrupt, corrupt.Entry
	case errors.As(err, &missing):
		out.Kind, out.Entry = KindCorrupt, missing.Entry
	case errors.Is(err, node.ErrFull):
		out.Kind = KindBusy
	case e.closing.Err() != nil, errors.Is(err, node.ErrClosed), errors.Is(err, store.ErrClosed), errors.Is(err, store.ErrFailed):
		out.Kind = KindShuttingDown
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		out.Kind = KindCancelled
	}
	return out
}

// partFailure is like failure, but also translates the errors of the engine's subpackages.
func (e *Engine) partFailure(op string, id replication.StreamID, err error) error {
	if invalid, ok := errors.AsType[*restore.InvalidError](err); ok {
		return &Error{Op: op, Stream: id, Kind: KindInvalid, Entry: invalid.Entry, Err: err, Detail: invalid.Detail}
	}
	if start, ok := errors.AsType[*scrub.StartError](err); ok {
		return &Error{Op: op, Stream: id, Kind: KindCorrupt, Node: e.cfg.Self, Err: start.Err,
			Detail: start.Error(), Hint: "The node may not start again. Drain it while it runs, and replace its disk."}
	}
	switch {
	case errors.Is(err, status.ErrNoQuorum):
		return &Error{Op: op, Stream: id, Kind: KindNoQuorum}
	case errors.Is(err, scrub.ErrNoReplica):
		return noStream(op, id)
	case errors.Is(err, scrub.ErrNoBorder):
		return &Error{Op: op, Stream: id, Kind: KindInvalid, Detail: "A run has at least one entry."}
	case errors.Is(err, restore.ErrDiskFull):
		return &Error{Op: op, Stream: id, Kind: KindDiskFull}
	case errors.Is(err, restore.ErrRefused):
		return &Error{Op: op, Stream: id, Kind: KindNoStream, Err: err}
	}
	return e.failure(op, id, err)
}

// partEnded is like the method ended, but has the signature that the engine's subpackages need.
func (e *Engine) partEnded(ctx context.Context, op string, id replication.StreamID) error {
	return e.ended(ctx, op, id)
}

// ended returns the error of an operation whose context has ended, or whose engine has
// closed.
func (e *Engine) ended(ctx context.Context, op string, id replication.StreamID) *Error {
	if e.closing.Err() != nil {
		return &Error{Op: op, Stream: id, Kind: KindShuttingDown}
	}
	return &Error{Op: op, Stream: id, Kind: KindCancelled, Err: context.Cause(ctx)}
}

func noStream(op string, id replication.StreamID) *Error {
	return &Error{Op: op, Stream: id, Kind: KindNoStream}
}

// absent returns the reason why this node has no replica of a stream. Only a node that has
// finished its start can say that the stream does not exist.
func (e *Engine) absent(op string, id replication.StreamID) *Error {
	switch {
	case e.closing.Err() != nil:
		return &Error{Op: op, Stream: id, Kind: KindShuttingDown}
	case !e.started.Load():
		return &Error{Op: op, Stream: id, Kind: KindNoQuorum, Err: errors.New("this member is starting")}
	}
	if why := e.node.Quarantined(id); why != nil {
		return &Error{Op: op, Stream: id, Kind: KindCorrupt, Node: e.cfg.Self, Err: why}
	}
	return noStream(op, id)
}

func trimmed(op string, id replication.StreamID, first replication.EntryID) *Error {
	return &Error{Op: op, Stream: id, Kind: KindTrimmed, First: first}
}
