package reading

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Node is what all readers of a node share.
type Node struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Keys    *keys.Index // may be nil
	Readers *sequencer.Readers

	pagesAsked atomic.Pointer[time.Time] // when walle.read() last got an answer from a majority of the catalog
}

// LookupTimeout limits how long to wait for the cluster to resolve a name. It has to be this long because, after all
// nodes have restarted, no node knows where the catalog ends until the lease of the catalog's last writer has expired.
const LookupTimeout = 5 * time.Second

// forLookup limits ctx to LookupTimeout.
func (n *Node) forLookup(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, n.Engine.Patience.For(LookupTimeout))
}

// freshCatalog returns a catalog that includes every change committed before the call.
func (n *Node) freshCatalog(ctx context.Context) (*state.Snapshot, error) {
	ctx, cancel := n.forLookup(ctx)
	defer cancel()
	return n.Catalog.Refresh(ctx)
}

// Reader reads for one session, on that session's goroutine.
type Reader struct {
	*Node
	Client      Client
	Buffer      Buffer
	Consumers   Consumers // nil until the session claims a consumer
	Transaction *Transaction
	Access      *access.Session
	Settings    *settings.Session
	Account     *memory.Account
	Memory      engine.Lender // lends the memory for pages of entries
	Turns       *turn.Taker

	tailPages   uint64       // counts the pages of entries that tails have got
	entriesRead atomic.Int64 // the number of entries that all scans of the session have read
	pageEnd     pageEnd      // where the last walle.read() ended
}

// TailPages counts the pages of entries that the session's tails have got.
func (rd *Reader) TailPages() uint64 { return rd.tailPages }

// EntriesRead implements relation.Snapshot.
func (sn *snapshot) EntriesRead() int64 { return sn.reader.entriesRead.Load() }

// Consistency returns the level of the session's reads, unless they are local.
func (rd *Reader) Consistency() engine.Consistency {
	switch rd.Settings.ReadConsistency() {
	case "default":
		return engine.Fresh
	case "linearizable":
		return engine.Linearizable
	}
	return engine.Recent
}

// Client is the receiver of the rows.
type Client interface {
	// Describe returns a stream as the client sees it.
	Describe(state.Desc) *relation.Desc
	// CountRead adds to the client's statistics.
	CountRead(bytes int, inParallel bool)
	// Follow counts the client as a follower of a stream, until the returned function is called.
	Follow(replication.StreamID) (end func())
	// AwaitEntries flushes the rows produced so far, and calls the function wait. It calls that function again after
	// each heartbeat. If mayPause is set, it returns relation.ErrPaused once a FETCH has waited long enough. Only a
	// tail's plan can pause.
	AwaitEntries(ctx context.Context, at Place, mayPause bool, wait func(context.Context) error) error
}

// Place is where a reader waits for entries.
type Place struct {
	Stream *Stream
	Last   replication.EntryID // the reader has no more rows up to this entry
}

// Consumers represents the consumers that the session has claimed. They may acknowledge only entries that the
// session's scans have read.
type Consumers interface {
	// BeginScan returns the Delivery that tracks a scan, or nil if no consumer needs to track it.
	BeginScan(*state.Desc, relation.ScanSpec) Delivery
}

// Delivery is told of each entry that a scan passes.
type Delivery interface{ Passed(replication.EntryID) }

// Buffer holds the rows that the session's transaction is going to append.
type Buffer interface {
	// Appends describes the buffered rows, except those for tables that the transaction has created.
	Appends() Appends
	// Count returns the number of rows for any stream.
	Count(replication.StreamID) int
	// IsDrafted reports whether the transaction has uncommitted changes to a table's definition. The catalog may then
	// know the table by another name.
	IsDrafted(replication.StreamID) bool
	// Decide waits until it is known which of the session's earlier rows are in the stream, and which buffered rows
	// ON CONFLICT skips.
	Decide(context.Context, *Stream) error
	// Rows returns the buffered rows that a scan shows.
	Rows(context.Context, OwnRows, relation.ScanSpec) ([][]query.Value, error)
}

// Appends describes the rows of a Buffer, which are all for one stream.
type Appends struct {
	Stream replication.StreamID
	Rows   int
	First  replication.EntryID // 0 if there are no rows, or if a sequencer assigns their ids
}

// To returns the receiver if its rows are for the given stream. Otherwise it returns the zero Appends.
func (a Appends) To(stream replication.StreamID) Appends {
	if a.Stream != stream {
		return Appends{}
	}
	return a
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
