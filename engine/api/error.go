package api

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Kind classifies an error by what a client can do about it. Code compares kinds, never
// texts. pgfront has one table from Kind to SQLSTATE. Nodes exchange kinds as numbers, so
// a new one goes to the end.
type Kind uint8

const (
	KindInternal     Kind = iota // a bug in this program
	KindNoStream                 // the stream does not exist, or was dropped
	KindNotClaimed               // this session is not its writer
	KindFenced                   // a newer term has the stream; surely not applied
	KindHeld                     // another writer holds the lease (NOWAIT, lock_timeout); see Error.Holder
	KindNoQuorum                 // no majority answers; surely not applied
	KindUnknown                  // the outcome of an append is unknown
	KindEntryExists              // an explicit entry_id is taken; Error.Tail is the last entry
	KindHole                     // an explicit entry_id would leave a hole after Error.Tail
	KindTooLarge                 // an entry or a group over its limit
	KindBusy                     // a bounded queue is full; surely not applied
	KindDiskFull                 // the disks of a majority are nearly full; surely not applied
	KindCancelled                // the caller's context ended
	KindShuttingDown             // the node closes
	KindCorrupt                  // stored bytes are not what was written; see Error.Entry
	KindTrimmed                  // the requested entries were trimmed; Error.First is the lowest one kept
	KindExists                   // a name is taken
	KindInvalid                  // a bad value
	KindUnsupported              // recognized, but not supported
	KindIO                       // the disk could not be read
	KindNotHere                  // a Local read needs an entry that this node does not have
	KindRisen                    // the term has risen since Claim.Stamp; surely not applied
	KindNoNode                   // there is no node with the name Error.Name
	KindNodeInUse                // streams or a session need the node Error.Name
	KindMoving                   // the members of the stream are changing already
	KindNotMoving                // there is no change of the stream's members to cancel
	KindQuota                    // a role would own more streams than it may
	// The claim's program has already made Error.Attempt, which is this attempt or a later one.
	KindStale
	KindForeignToken // another role holds the stream with the claim's token
	KindConsumed     // the stream has consumers, and cannot be dropped without them
	KindNameReserved // consumers may still know another stream by the name
	KindChanged      // a conditional append: the stream now ends at Error.Tail; surely not applied
	KindRecovered    // the stream was recovered during a read, so its ids may mean other entries
	KindDenied       // the role has lost the privilege for the request; surely not applied
)

var kindNames = map[Kind]string{
	KindInternal: "internal error", KindNoStream: "no such stream", KindNotClaimed: "not claimed", KindFenced: "fenced",
	KindHeld: "held by another writer", KindNoQuorum: "no quorum", KindUnknown: "outcome unknown", KindEntryExists: "entry exists",
	KindHole: "would leave a hole", KindTooLarge: "too large", KindBusy: "too much in flight", KindDiskFull: "disk full",
	KindCancelled: "cancelled", KindShuttingDown: "shutting down", KindCorrupt: "corrupt", KindTrimmed: "trimmed",
	KindExists: "exists", KindInvalid: "invalid", KindUnsupported: "not supported", KindIO: "I/O error",
	KindNotHere: "not on this node", KindRisen: "term has risen", KindNoNode: "no such node", KindNodeInUse: "node in use",
	KindMoving: "members are changing", KindNotMoving: "members are not changing", KindQuota: "too many streams",
	KindStale: "stale attempt", KindForeignToken: "token of another role", KindConsumed: "has consumers",
	KindNameReserved: "name is reserved", KindChanged: "stream has changed", KindRecovered: "stream was recovered",
	KindDenied: "permission denied",
}

func (k Kind) String() string {
	if s, ok := kindNames[k]; ok {
		return s
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Kinds lists every kind, for tests of tables that map them.
func Kinds() []Kind {
	var ks []Kind
	for k := KindInternal; int(k) < len(kindNames); k++ {
		ks = append(ks, k)
	}
	return ks
}

// Error is the only error type of engine and catalog. Fields that do not apply to
// its Kind are zero.
type Error struct {
	Op     string // what was attempted: "claim", "append", …
	Stream replication.StreamID
	Name   string // the name of the stream or the node, where it is known
	Kind   Kind
	Err    error // the cause, may be nil

	Consumer  bool                // Name is that of a consumer
	Term      replication.Term    // KindFenced, KindHeld: the writer's term; 0 if it has won none yet
	Holder    string              // KindFenced, KindHeld: the writer's name
	Node      replication.NodeID  // KindFenced, KindHeld: the writer's node; KindCorrupt: the node, if its whole replica is damaged
	Attempt   uint64              // KindStale, KindFenced: the writer's attempt, if it is one of the same program
	Remaining time.Duration       // KindHeld: the rest of the lease
	Entry     replication.EntryID // the entry, for KindCorrupt, KindEntryExists, KindHole, KindNotHere
	Tail      replication.EntryID // KindEntryExists, KindHole, KindChanged: the last entry. See also serveBounds
	First     replication.EntryID // KindTrimmed: the lowest kept
	Detail    string              // more about the cause, as a sentence
	Hint      string              // what to do next, as a sentence
}

func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Op)
	switch {
	case e.Consumer:
		fmt.Fprintf(&b, " consumer %q", e.Name)
	case e.Name != "":
		fmt.Fprintf(&b, " stream %q", e.Name)
	case e.Stream != 0:
		fmt.Fprintf(&b, " stream %d", e.Stream)
	}
	fmt.Fprintf(&b, ": %v", e.Kind)
	if e.Err != nil {
		fmt.Fprintf(&b, ": %v", e.Err)
	}
	return b.String()
}

func (e *Error) Unwrap() error { return e.Err }

// Is makes an error of KindUnsupported match rpc.ErrUnsupported. So packages that do not know Kind can recognize an
// older node's answer to a call that it does not support.
func (e *Error) Is(target error) bool {
	return target == rpc.ErrUnsupported && e.Kind == KindUnsupported
}

// Named adds the stream's name to err, unless it has one.
func Named(err error, name string) error {
	var e *Error
	if !errors.As(err, &e) || e.Name != "" {
		return err
	}
	with := *e
	with.Name = name
	return &with
}

// KindOf returns the kind of the first *Error in err's chain; KindInternal if there is
// none.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return KindInternal
}
