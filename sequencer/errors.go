package sequencer

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// VersionError is the cause of an error of KindEntryExists or KindHole: a row's version already exists, or would
// leave a gap. Nothing of the request was appended.
type VersionError struct {
	Row     int    // the row's index in the request
	Further int    // which of the table's additional unique keys is violated, from 1; 0 for the stream's own key
	Key     []byte // the key's stored bytes, or the value of that additional key
	Given   int64
	Current int64 // the key's version before the request; 0 if the key has no entry
	Differs bool  // with SkipSame: the existing entry has different data
	Partial bool  // with SkipSame: the entry has the same data, but other rows of the request are new
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("version %d was given, and the key is at version %d", e.Given, e.Current)
}

// IsConflict reports whether err is a sequencer's decision against a request, because of a version or of
// Request.Unchanged.
func IsConflict(err error) bool {
	_, ok := errors.AsType[*VersionError](err)
	return ok || engine.KindOf(err) == engine.KindChanged
}

// changed returns the error for a conditional append (Request.Unchanged) whose stream does not end where the request
// expects. The parameter tail is where the stream does end.
func changed(tail replication.EntryID) *engine.Error {
	return &engine.Error{Op: "append", Kind: engine.KindChanged, Tail: tail}
}

// ErrBehind is the cause of an error of KindBusy: the request was not sent, because an earlier one of its session has
// failed. See Session.Resume.
var ErrBehind = errors.New("an earlier append of the session has failed")

// errLinkIsBack is the cause with which a sender ends a detour that it no longer needs.
var errLinkIsBack = errors.New("the link to the sequencer works again")

// refusal returns an error of an append.
func refusal(kind engine.Kind, detail string) *engine.Error {
	return &engine.Error{Op: "append", Kind: kind, Detail: detail}
}

// detailNoCatalog must not change, because nodes compare it (see LacksCatalog). An error that is sent through a pipe
// names no stream, so only this text says that it is the catalog which lacks a majority.
const detailNoCatalog = "The stream's name cannot be checked: a majority of the nodes with the catalog does not answer."

// withoutCatalog adds an explanation to the error of a fresh look-up in the catalog. err may be nil.
func withoutCatalog(err error) error {
	if err == nil {
		return nil
	}
	return &engine.Error{Op: "append", Kind: engine.KindNoQuorum, Err: err, Detail: detailNoCatalog}
}

// LacksCatalog reports whether a request has failed because of the catalog's replicas, and not those of its stream.
func LacksCatalog(err *engine.Error) bool {
	return err.Detail == detailNoCatalog || err.Stream == replication.SystemStream
}

func behind() *engine.Error {
	return &engine.Error{Op: "append", Kind: engine.KindBusy, Err: ErrBehind,
		Detail: "An earlier append of this session has failed, so this one was not appended, to keep their order.",
		Hint:   "Deal with the first error, then send the later appends again."}
}

// unknown returns the error of a request that may have been taken.
func unknown(detail string) *engine.Error {
	return &engine.Error{Op: "append", Kind: engine.KindUnknown, Detail: detail,
		Hint: "The rows may or may not be in the stream. To retry safely, give each a key and a version, " +
			"and use ON CONFLICT DO NOTHING."}
}

// asError returns the *engine.Error in err's chain, or one that wraps err.
func asError(err error) *engine.Error {
	if e, ok := errors.AsType[*engine.Error](err); ok {
		return e
	}
	return &engine.Error{Op: "append", Kind: engine.KindInternal, Err: err}
}

// lasting reports whether a failure would also happen to another sequencer, so that waiting for a new one is
// pointless.
func lasting(why *engine.Error) bool {
	return why.Kind == engine.KindDiskFull || why.Kind == engine.KindCorrupt
}
