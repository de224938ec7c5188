package engine

import (
	"time"

	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Mode says how a claim treats the current writer.
type Mode uint8

const (
	Wait   Mode = iota // wait in line until the current writer's lease ends
	NoWait             // fail with KindHeld if a lease is still valid
	Force              // fence the writer now; the claim still waits for its lease to end
)

func (m Mode) String() string { return [...]string{"wait", "nowait", "force"}[m] }

// Place is a place among the waiting claims of one stream.
type Place = node.Place

// ClaimRequest asks to become the writer of a stream.
type ClaimRequest struct {
	Stream replication.StreamID
	Config replication.Configuration
	Mode   Mode
	Lease  time.Duration
	Writer string // the claimant's name, shown to people and to refused claimants
	// Attempt, if not zero, lets the claim succeed an earlier attempt of its program without waiting for that lease.
	Attempt replication.Attempt
	// Listing, if set, adds the claim to the stream's list of reigns, which status.Inspector.Reigns returns.
	Listing *replication.Listing
	// Place, if set, lets the claim continue the wait of an earlier one that had the same Place.
	Place *Place
	// FinishTakeover makes the node finish recovering the tail if the caller gives up during a slow transfer. It is
	// for callers with fixed deadlines: see takeovers.
	FinishTakeover bool
	// Quiet turns off the automatic renewal of the lease. Only appends and Renew renew it,
	// so a holder that hangs loses the claim.
	Quiet bool
	// Shared says that the appends come from many sessions, so the node lets more of them travel together.
	// Their reads rely on the lease only after Claim.NoteInformed.
	Shared bool
	// Begun, if set, is called with the id by which the replicas will know the claim. It is called again if the claim
	// starts over.
	Begun func(replication.ClaimID)
	// Elected, if set, is called when a majority has promised the stream to this claim: see Claim.Known. The claim
	// may still fail after that, and try again. Elected must not block.
	Elected func()

	internal bool // the engine claims the stream for itself
}

// resolver is the Writer of the claims that only decide which entries are committed.
const resolver = "resolver"

func (r ClaimRequest) holder() replication.Holder {
	if r.internal {
		return replication.NodeHolder(r.Writer)
	}
	return replication.ClientHolder(r.Writer, r.Attempt)
}

// AppendRequest asks to append one group.
type AppendRequest struct {
	// Payloads are the data of the entries, at least one. The engine keeps the slices: the
	// caller must not change them afterwards.
	Payloads [][]byte
	// First is the id that the first entry must get. If the entry would get another id, the append fails with
	// KindEntryExists or KindHole. 0 accepts the next id.
	First replication.EntryID
	// Stamp, if not zero, is the term and time that the entries must get. If the entries cannot get them, the append
	// fails with KindRisen.
	Stamp Stamp
	// Timeout limits the wait for the outcome; 0 is the engine's default.
	Timeout time.Duration
	// Pause is node.AppendOptions.Pause.
	Pause gather.Pause
	// UseReserve is replication.Propose.UseReserve.
	UseReserve bool
	// Trace, if not nil, records the timing of the append. NewTrace makes one.
	Trace *Trace
	// Taken, if not nil, is called when the writer has accepted the group with its Stamp, before the
	// outcome is known. It is not called for a group that is refused, and must not block.
	Taken func()
}

// Stamp is the term and the time of an entry.
type Stamp struct {
	Term replication.Term
	At   time.Time
}

// Trace records how long the steps of one append took.
type Trace struct {
	asked replication.Time
	inner *node.Trace
}

// NewTrace begins the trace of an append. members is how many members the stream has.
func (c *Claim) NewTrace(members int) *Trace {
	return &Trace{asked: c.engine.cfg.Clock.Now(), inner: node.NewTrace(members)}
}

// Queued is how long the append waited for the goroutine that owns the stream; ok is false
// while it is still waiting.
func (t *Trace) Queued() (d time.Duration, ok bool) { return t.since(t.inner.Taken()) }

// Durable is how long it took until a member reported that the append is on its disk; ok
// is false if it has not reported yet.
func (t *Trace) Durable(member replication.NodeID) (d time.Duration, ok bool) {
	return t.since(t.inner.Durable(member))
}

// All is closed once every member has reported the append as durable.
func (t *Trace) All() <-chan struct{} { return t.inner.All() }

func (t *Trace) since(at replication.Time) (time.Duration, bool) { return at.Sub(t.asked), at != 0 }

// AppendResult is the outcome of an AppendRequest.
type AppendResult struct {
	First, Last replication.EntryID // the group's entries, once applied
	AppendedAt  time.Time
	Term        replication.Term
	Err         error // an *Error; nil if the group is durable on a majority

	Bytes int           // of the group's payloads
	Took  time.Duration // since the call of Append
}
