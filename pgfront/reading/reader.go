package reading

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/memory"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// Node is what all readers of a node share.
type Node struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Keys    *keys.Index // may be nil

	pagesAsked atomic.Pointer[time.Time] // when a walle.read() last asked a majority of the catalog with success
}

// Reader reads for one session, on that session's goroutine. All exported fields are required.
type Reader struct {
	*Node
	Session     Session
	Rights      Rights
	Transaction Transaction
	Settings    *settings.Session
	Hazards     hazard.Guard
	Account     *memory.Account
	Memory      engine.Lender // for pages of entries
	Turns       *turn.Taker

	tailPages uint64  // counts the pages of entries that tails have got
	pageEnd   pageEnd // of the last walle.read()
}

// Session is the conversation with the client.
type Session interface {
	Consistency() engine.Consistency
	Codec() *query.Codec
	// Describe returns a stream as the client sees it.
	Describe(state.Desc) *relation.Desc
	// FreshCatalog returns the catalog with all that happened before the call.
	FreshCatalog() (*state.Snapshot, error)
	// ConfirmName makes a fresh look-up within the time that a plan has for one.
	ConfirmName(ctx context.Context, name string, find func(context.Context, string) (state.Desc, bool, error)) (state.Desc, bool, error)
	// CountRead adds to the statistics.
	CountRead(bytes int, inParallel bool)

	// Follow counts the session as a follower of a stream, until end is called.
	Follow(replication.StreamID) (end func())
	// AwaitEntries sends the rows so far, and calls wait, again after each heartbeat. With mayPause, it returns
	// relation.ErrPaused when a FETCH has waited long enough. Only the plan of a tail can pause.
	AwaitEntries(ctx context.Context, of *Stream, mayPause bool, wait func(context.Context) error) error

	// Consumes reports whether the session has claimed a consumer.
	Consumes() bool
	// BeginScan returns nil if a scan is of no concern to such a consumer.
	BeginScan(*state.Desc, relation.ScanSpec) Delivery
}

// Delivery is told of each entry that a scan passes.
type Delivery interface{ Passed(replication.EntryID) }

// Rights says what the session may read. granted is the role that MayRead has accepted, or nil for the current one.
type Rights interface {
	// Sees reports whether the role may know of a stream. MayFind is the same for one that a statement names.
	Sees(*state.Desc) bool
	MayFind(d *state.Desc, exists bool) (bool, error)
	// MaySelect checks the privilege. MayRead does so for a plan, and remembers the result in granted.
	MaySelect(*state.Desc) error
	MayRead(d *state.Desc, granted **rights.Actor) error
	// MayStill is one Check of a Permit.
	MayStill(d *state.Desc, granted *rights.Actor) error
	Permit(d *state.Desc, granted *rights.Actor) Permit
}

// Permit is the right to go on with a scan.
type Permit interface {
	// Check returns an error once the right is lost.
	Check() error
	// Hold returns a context for a wait, which ends when rights change or a stream is recovered. Close ends it too.
	Hold(context.Context) (context.Context, error)
	Close()
}

// Transaction is the session's current one.
type Transaction interface {
	StatementBegan() time.Time
	// SeesNothing reports whether its snapshot is before all entries.
	SeesNothing() bool
	// Pins returns nil if each statement has its own. ChargePin accounts for the memory of one more.
	Pins() *Pins
	ChargePin() error

	// Buffered counts the rows that it is going to append to any stream, and Appends describes those for one.
	Buffered() int
	Appends(replication.StreamID) Appends
	// Decide waits until it is known which of the session's rows a stream has got, and which ON CONFLICT skips.
	Decide(context.Context, *Stream) error
	// Rows returns the buffered rows that a scan shows. CountPending counts those of them that have no id yet.
	Rows(context.Context, OwnRows, relation.ScanSpec) ([][]query.Value, error)
	CountPending(context.Context, OwnRows, relation.ScanSpec) (int64, error)
}

// Appends describes the rows that a transaction has buffered for a stream.
type Appends struct {
	Rows  int
	First replication.EntryID // 0 if there are none, or a sequencer assigns their ids
}

// numbered returns how many of the first n rows have ids.
func (a Appends) numbered(n int) int {
	if a.First == 0 {
		return 0
	}
	return min(n, a.Rows)
}

// OwnRows selects the first rows of a transaction, for a read that ends at Commit.
type OwnRows struct {
	Stream *Stream
	Count  int
	Commit replication.EntryID
}
