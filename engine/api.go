package engine

import "github.com/walle-log/walle/engine/api"

// Package api defines and documents these types.
type (
	Error   = api.Error
	Kind    = api.Kind
	Copy    = api.Copy
	Sources = api.Sources
	Mark    = api.Mark
	Join    = api.Join
)

// The kinds of errors: see [api.Kind].
const (
	KindInternal     = api.KindInternal
	KindNoStream     = api.KindNoStream
	KindNotClaimed   = api.KindNotClaimed
	KindFenced       = api.KindFenced
	KindHeld         = api.KindHeld
	KindNoQuorum     = api.KindNoQuorum
	KindUnknown      = api.KindUnknown
	KindEntryExists  = api.KindEntryExists
	KindHole         = api.KindHole
	KindTooLarge     = api.KindTooLarge
	KindBusy         = api.KindBusy
	KindDiskFull     = api.KindDiskFull
	KindCancelled    = api.KindCancelled
	KindShuttingDown = api.KindShuttingDown
	KindCorrupt      = api.KindCorrupt
	KindTrimmed      = api.KindTrimmed
	KindExists       = api.KindExists
	KindInvalid      = api.KindInvalid
	KindUnsupported  = api.KindUnsupported
	KindIO           = api.KindIO
	KindNotHere      = api.KindNotHere
	KindRisen        = api.KindRisen
	KindNoNode       = api.KindNoNode
	KindNodeInUse    = api.KindNodeInUse
	KindMoving       = api.KindMoving
	KindNotMoving    = api.KindNotMoving
	KindQuota        = api.KindQuota
	KindStale        = api.KindStale
	KindForeignToken = api.KindForeignToken
	KindConsumed     = api.KindConsumed
	KindNameReserved = api.KindNameReserved
	KindChanged      = api.KindChanged
	KindRecovered    = api.KindRecovered
	KindDenied       = api.KindDenied
)

// KindOf returns the kind of the first *Error in err's chain; KindInternal if there is none.
func KindOf(err error) Kind { return api.KindOf(err) }

// Named adds the stream's name to err, unless it has one.
func Named(err error, name string) error { return api.Named(err, name) }
