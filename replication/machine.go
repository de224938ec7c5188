package replication

import (
	"fmt"
	"time"
)

// An Input is one thing that happens to a machine: a Replica or a Writer. The owner of a
// machine calls Step for each Input, and does what Output asks for:
//
//  1. do Writes, in order, and report each as Synced when it is durable
//  2. send Sends; any may be lost, duplicated or reordered
//  3. answer each of Reads with a ReadDone
//  4. give Replies to the callers that wait for their Ref
//
// It also sends a Tick when the clock reaches Deadline. Until a write is reported as Synced,
// the machine acknowledges nothing that depends on it. So scripts can test durability too.
type Input interface{ input() }

// Received is a message that arrived.
type Received struct{ Envelope Envelope }

// Synced reports that every write up to Seq is durable.
type Synced struct{ Seq uint64 }

// ReadDone answers a Read.
type ReadDone struct {
	Ref     uint64
	Err     error    // entry To cannot be read: it is damaged, or the disk fails
	Bad     EntryID  // with or without Err: an entry that was found damaged; 0 if none
	Prev    Position // the position before Entries[0], as the log says; zero if not known
	PrevAt  int64    // AppendedAt of Prev, 0 if not known
	Entries []Entry  // dense, up to Read.To
}

// Tick says that time has passed, and that delayed work may be done now.
type Tick struct{}

// Propose asks a Writer to append one group. One Reply answers it.
type Propose struct {
	Ref      uint64
	Payloads [][]byte // one entry each, at least one; the machine keeps the slices
	First    EntryID  // the id that the first entry must get, else nothing is applied; 0 accepts any id
	Term     Term     // the term that the entries must get, likewise; 0 accepts any term
	Wall     int64    // wall clock, microseconds since 1970; becomes AppendedAt, unless TailAt is later
	Deadline Time     // when to answer Unknown, unless entries are Underway; Never to wait for ever
	TooLarge bool     // the disk of the writer's own node has no room for the group

	// UseReserve takes the group even if the disks of a majority are nearly full. The caller limits such groups.
	UseReserve bool
}

// TrimTo asks a Writer to pass a trim on to its replicas. It gets no answer.
type TrimTo struct{ First EntryID }

// Close tells a Writer to end. With Release it first waits for what is in flight and gives its
// lease back.
type Close struct{ Release bool }

// Evict tells a Writer that memory is short. Of the entries that it keeps for replicas that are
// behind, only the newest Keep bytes may stay.
type Evict struct{ Keep int }

// Renew asks a Writer to renew its lease now.
type Renew struct{}

// Quieten makes a Writer Quiet from now on.
type Quieten struct{}

func (Quieten) input()  {}
func (Renew) input()    {}
func (Received) input() {}
func (Synced) input()   {}
func (ReadDone) input() {}
func (Tick) input()     {}
func (Propose) input()  {}
func (TrimTo) input()   {}
func (Close) input()    {}
func (Evict) input()    {}

// Output collects what a step asks the machine's owner to do. The owner reuses it.
type Output struct {
	Writes  []Write
	Sends   []Envelope
	Reads   []Read
	Replies []Reply
}

// Reset empties o and keeps its memory for the next step.
func (o *Output) Reset() {
	clear(o.Writes)
	clear(o.Sends)
	clear(o.Replies)
	*o = Output{Writes: o.Writes[:0], Sends: o.Sends[:0], Reads: o.Reads[:0], Replies: o.Replies[:0]}
}

// Write is one atomic change of a replica's durable state: after a crash all of it is there, or
// nothing. Storage applies the fields in this order.
type Write struct {
	Stream   StreamID
	Seq      uint64  // from 1, without holes for each replica
	State    *State  // the new state; nil if it does not change
	Truncate bool    // drop every entry after Above; State is set, too, since it says whether the log can end there
	Above    EntryID // with Truncate: the last entry to keep
	InDoubt  EntryID // with Truncate: the owner must keep the dropped entries up to this one in a copy; 0: none
	Below    EntryID // drop every entry below; 0 drops none
	Intact   bool    // with Below: the dropped entries are committed and have no gaps, so readers may finish them
	Entries  []Entry
	Commit   EntryID // the commit to store; 0 leaves it as it is
	Lazy     bool    // nothing waits for this write: it needs no sync of its own
}

// State is what a replica stores besides its entries. It is small, and always written as a
// whole.
type State struct {
	Config   Configuration
	Promised Term
	Claim    ClaimID       // the claim that Promised was promised to
	Holder   Holder        // that claim's description of itself
	Lease    time.Duration // the lease that appends of term Promised renew
	Wait     time.Duration // the longest lease of earlier terms that may still have run when Promised was promised
	Released bool          // the lease of Promised was given back
	History  History
	First    EntryID  // the lowest entry kept, >= 1
	Base     Position // the entry before First
	BaseAt   int64    // Base's AppendedAt
	Gaps     []Gap    // ascending, disjoint, not adjacent
	// Frozen says that a recovery has compared this log with others, and that no term was promised since. Config is
	// from before that recovery, so it does not tell which other replicas are void.
	Frozen bool
	// Alone is the history with which a sole member began its first term in Config, if the stream has had other members
	// or configurations; otherwise nil. Its last segment stands for that term and all later ones: see forget.go.
	Alone History
	// Reigns comes with History, and is changed only by the ending of its newest reign: see reign_list.go.
	Reigns Reigns
}

// Gap is a range of committed entries that a replica does not hold. Back-fill closes it from
// the high end down, so that each chunk can be checked against the chain of entry Hi. After
// damage that chain may be unknown. Then entry Hi+1 is stored here, and the check uses it: its
// chain is made of Hi's chain and its own sum.
type Gap struct {
	Lo, Hi  EntryID // the missing entries, both included
	LoChain Chain   // chain of entry Lo-1, 0 if not known
	HiChain Chain   // chain of entry Hi, 0 if not known
	HiAt    int64   // AppendedAt of entry Hi, 0 if not known
}

// Read asks for the entries From..To of the replica's own log. The answer has the highest of
// them that fit into MaxBytes, at least one, without holes up to To.
type Read struct {
	Stream   StreamID
	Ref      uint64
	From, To EntryID
	MaxBytes int
	// Until is when the asker stops waiting. It is set when the asker is a replica that fetches
	// missing entries: such a read may be delayed for more urgent work. 0 means that the asker
	// waits as long as it takes.
	Until Time
}

// Loaded is what storage holds of a replica when the node starts.
type Loaded struct {
	State  State
	Commit EntryID
	Tail   *Entry // the last entry stored, nil if there is none; its Data may be left out
}

// Reply answers a Propose.
type Reply struct {
	Ref     uint64 // of the Propose
	Outcome Outcome
	First   EntryID // Applied: the group's entries First..Last
	Last    EntryID
	Term    Term  // Applied: the term they were appended in
	At      int64 // Applied: their AppendedAt
	// Why is set for every outcome but Applied.
	Why Cause
}

// Outcome says what became of a group. The three outcomes are never confused (I9).
type Outcome uint8

const (
	Applied    Outcome = iota + 1 // durable at a majority
	NotApplied                    // in no log, and it never will be
	Unknown                       // only a later claim can find out
)

// Cause says why a group was not applied, or why its outcome is unknown.
type Cause uint8

const (
	CauseNone     Cause = iota
	CauseFenced         // another claim has a greater term
	CauseNoQuorum       // no majority answers
	CauseTimeout        // the deadline passed
	CauseClosed         // the writer was closed
	CauseFull           // too much is in flight
	CauseHeld           // for a claim: another claim holds the lease
	CauseMoved          // the next entry has another id than the one asked for
	CauseNoSpace        // fewer than a majority have free disk space
	CauseRisen          // the next entry has another term than the one asked for
	CauseStale          // for a claim: see RefusedStale
	CauseRole           // for a claim: see RefusedRole
)

func (o Outcome) String() string {
	switch o {
	case Applied:
		return "applied"
	case NotApplied:
		return "not applied"
	case Unknown:
		return "unknown"
	}
	return fmt.Sprintf("outcome %d", uint8(o))
}

func (c Cause) String() string {
	return [...]string{
		"", "fenced", "no quorum", "timeout", "closed", "full", "held", "moved", "no space", "risen", "stale", "role",
	}[c]
}

func (g Gap) String() string { return fmt.Sprintf("%d..%d", g.Lo, g.Hi) }
