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
	Prev    Position // the position before Entries[0], according to the log; zero if not known
	PrevAt  int64    // AppendedAt of Prev, 0 if not known
	Entries []Entry  // consecutive entries that end at Read.To
}

// Tick says that time has passed, and that delayed work may be done now.
type Tick struct{}

// Propose asks a Writer to append one group. One Reply answers it.
type Propose struct {
	Ref      uint64
	Payloads [][]byte // one payload for each entry, at least one; the machine keeps the slices
	First    EntryID  // First is the id that the first entry must get, or else the group is refused. 0 accepts any id
	Term     Term     // Term is the term that the entries must get, or else the group is refused. 0 accepts any term
	Wall     int64    // wall clock, microseconds since 1970; becomes AppendedAt, unless TailAt is later
	Deadline Time     // when to answer Unknown, unless entries are Underway; Never to wait for ever
	TooLarge bool     // the disk of the writer's own node has no room for the group

	// UseReserve makes the writer accept the group even if the disks of a majority are nearly full. The caller must
	// limit such groups.
	UseReserve bool
}

// TrimTo asks a Writer to pass a trim on to its replicas. It gets no answer.
type TrimTo struct{ First EntryID }

// Close tells a Writer to end. With Release it first waits for what is in flight and gives its
// lease back.
type Close struct{ Release bool }

// Evict tells a Writer that memory is short. Of the entries that it keeps for replicas that are behind, only the
// newest may stay, up to a total of Keep bytes.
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
	Stream StreamID
	Seq    uint64 // numbers the writes of each replica consecutively, from 1
	State  *State // the new state; nil if it does not change
	// Truncate drops every entry after Above. State is then set too, since it records whether the log can end there.
	Truncate bool
	Above    EntryID // with Truncate: the last entry to keep
	// InDoubt, with Truncate, asks the owner to keep a copy of the dropped entries up to this id. 0 keeps none.
	InDoubt EntryID
	Below   EntryID // drop every entry below; 0 drops none
	Intact  bool    // with Below: the dropped entries are committed and have no gaps, so readers may finish them
	Entries []Entry
	Commit  EntryID // the commit to store; 0 leaves it as it is
	Lazy    bool    // nothing waits for this write: it needs no sync of its own
}

// State is what a replica stores besides its entries and its commit. It plays the part of Raft's HardState: it records
// the replica's promise, so that a restarted node neither promises a term twice nor forgets a lease. It also describes
// the shape of the log: where the log begins, which terms it has, and which entries are missing.
//
// State is small and changes rarely, so it is always written as a whole. A Write stores it atomically with the
// entries that it describes.
type State struct {
	Config   Configuration
	Promised Term
	Claim    ClaimID       // the claim that Promised was promised to
	Holder   Holder        // that claim's description of itself
	Lease    time.Duration // the lease that appends of term Promised renew
	// Wait is the length of the longest lease of an earlier term that may still have been running when the replica
	// promised the term in the field Promised. After a restart, the replica waits this long again before it answers
	// the Prepare.
	Wait     time.Duration
	Released bool // the lease of Promised was given back
	History  History
	First    EntryID  // the lowest entry kept, >= 1
	Base     Position // the entry before First
	BaseAt   int64    // Base's AppendedAt
	Gaps     []Gap    // ascending, disjoint, not adjacent
	// Frozen says that a recovery from the loss of a majority has compared this log with the other survivors, and
	// that no term was promised since. Config then dates from before the recovery, so it does not show which other
	// replicas are void (see Replica.isVoid).
	Frozen bool
	// Alone is the history with which a sole member began its first term in Config. It is nil unless the stream has
	// had other members or configurations before. Its last segment stands for that term and all later ones: see
	// forget.go.
	Alone History
	// Reigns lists the stream's recent writers. The replica replaces it whenever it adopts a History from a Begin or a
	// Summary. In between, the replica changes it only to record how the newest reign has ended: see reign_list.go.
	Reigns Reigns
}

// Gap is a range of committed entries that a replica does not hold. Back-fill closes it from the high end down, so
// that each chunk can be checked against the chain of entry Hi. After damage, that chain may be unknown. The check
// then uses entry Hi+1, which the replica does hold: the chain of Hi+1 is computed from the chain of Hi and the sum
// of Hi+1.
type Gap struct {
	Lo, Hi  EntryID // the missing entries, both included
	LoChain Chain   // chain of entry Lo-1, 0 if not known
	HiChain Chain   // chain of entry Hi, 0 if not known
	HiAt    int64   // AppendedAt of entry Hi, 0 if not known
}

// Read asks for the entries From..To of the replica's own log. The answer is a run of consecutive entries that ends
// at To. It has as many entries as fit into MaxBytes, and at least one.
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
	Ref     uint64 // the Ref of the Propose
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
	CauseMoved          // the next entry's id differs from Propose.First
	CauseNoSpace        // fewer than a majority have free disk space
	CauseRisen          // the next entry's term differs from Propose.Term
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
