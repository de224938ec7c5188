package replication

import (
	"fmt"
	"time"
)

// Envelope is a message with its sender and receiver. Messages may be lost, duplicated and
// reordered; they are never changed.
type Envelope struct {
	Stream StreamID
	Config ConfigNumber // the sender's configuration of the stream
	From   NodeID
	To     NodeID
	// Claim identifies the sender of a request and the receiver of its answer. That is a writer, or a one-off
	// question from node Claim.Node. Claim is zero when a replica asks on its own behalf.
	Claim ClaimID
	Msg   Message
}

// Message is one of the structs of this file. Requests go to a replica, answers to the claim or
// replica that asked.
type Message interface {
	// IsRequest reports whether the message is for the replica of Envelope.To.
	IsRequest() bool
	fmt.Stringer
}

// Probe asks a replica for its status. Its fields serve waiting claims (line.go), and a transport may clear them. A
// Probe with empty fields changes nothing on the replica.
type Probe struct {
	Ticket  Ticket // takes or keeps a place in the line
	Name    string // the claimant's name
	Leaving bool   // the claim has ended, and needs no answer
}

// Status answers Probe. It also tells a waiting claim that its turn has come.
type Status struct {
	Promised  Term
	Claim     ClaimID       // the claim that Promised was promised to
	Holder    Holder        // that claim's description of itself
	Remaining time.Duration // the rest of the lease; 0 when it has expired or was released
	Lease     time.Duration // the lease that Promised renews; 0 when all leases up to that term have ended
	Last      Term          // the term of the log: History.LastTerm
	Tail      EntryID
	Flush     EntryID // the last entry that is durable on the replica
	Commit    EntryID // the last entry that the replica knows to be committed
	First     EntryID
	Missing   uint64 // how many entries are in gaps, or are fetched but not yet durable
	Gaps      int
	Line      LineStatus // a transport may clear it
}

// Prepare asks a replica to promise that it will refuse every term below Term.
type Prepare struct {
	Term   Term
	Holder Holder        // describes the claimant
	Lease  time.Duration // the lease that Appends of this term will renew
	// Force fences a writer whose lease still runs. The answer comes when that lease has
	// expired, as without Force.
	Force bool
}

// Promise answers Prepare when the promise is durable and every lease granted before has
// expired.
type Promise struct {
	Term    Term
	History History // up to Tail
	Tail    Position
	TailAt  int64 // AppendedAt of Tail
	Commit  EntryID
	Base    Position    // the position before the lowest entry kept
	BaseAt  int64       // AppendedAt of Base
	Reigns  ReignReport // the stream's recent writers (see Reign); zero if the replica has no such list
}

// Refused answers a request whose term is too small, or one without force while another claim's
// lease runs. It is an answer, not an error.
type Refused struct {
	Reason    Reason
	Term      Term // the term of the request
	Promised  Term
	Claim     ClaimID // the claim that Promised was promised to
	Holder    Holder
	Remaining time.Duration // rest of the holder's lease
}

// Reason says why a request was refused.
type Reason uint8

const (
	RefusedTerm    Reason = iota + 1 // a greater term is promised, or the same one to another claim
	RefusedLease                     // another claim's lease is still running
	RefusedConfig                    // sender and replica have different configurations of the stream
	RefusedUnknown                   // the node holds no replica of the stream
	RefusedDamaged                   // the node's replica can't be loaded and takes no part in anything
	RefusedStale                     // the claim's program has made this attempt already, or a later one
	// Another role holds the stream with this token; set by the claim, never by a replica.
	RefusedRole
)

// Begin makes a replica's log a prefix of the writer's: entries that disagree with History are
// dropped. It is sent at the start of a term, before any Append of that term.
type Begin struct {
	Term    Term
	History History // the writer's whole history; its last segment is Term's
	// Base is where the writer's log begins: everything up to it is committed and trimmed, and
	// History does not cover it.
	Base   Position
	BaseAt int64 // AppendedAt of Base
	// Mark is the last entry that the replica's log and the writer's have in common. If the
	// writer does not hold it any more, Mark is the lowest entry that the writer holds; that
	// one is committed.
	Mark   Position
	MarkAt int64   // AppendedAt of Mark
	Commit EntryID // known to be committed by the writer
	SentAt Time    // the writer's clock, for its lease
	Reigns Reigns
}

// Append adds entries after Prev. An Append without entries is a heartbeat.
type Append struct {
	Term    Term
	Prev    Position // the position before the entries
	PrevAt  int64    // AppendedAt of Prev
	Entries []Entry  // whole groups
	Commit  EntryID  // known to be committed by the writer
	First   EntryID  // entries below are trimmed
	SentAt  Time     // the writer's clock, for its lease
	// Jump says that the writer holds nothing below Prev any more, and that Prev is committed. A replica whose log
	// ends before Prev continues from there and leaves a gap.
	Jump bool
	// Notice says that the message only tells the commit, and needs no answer. A transport may clear it.
	Notice bool
}

// Appended answers Begin and Append: the log is the same as the writer's up to Flush, and
// durable up to there.
type Appended struct {
	Term   Term
	Flush  EntryID
	Tail   EntryID // the last entry received, which may not be durable yet
	Commit EntryID // known to be committed here
	SentAt Time    // SentAt of the newest message that this answers
	// Hole says that an Append did not connect to the log: the writer must continue from
	// Tail+1.
	Hole bool
	Full bool // the disk is nearly full: the writer must send nothing new
	// Unread says that the replica has no readers, so a commit can wait for the next Append. A transport may clear it.
	Unread bool
}

// Fetch asks for the entries From..To. If they do not all fit into MaxBytes, the answer has the highest ones. With a
// Term, the request comes from the claim of that term, which may see uncommitted entries. A request without a Term
// gets only committed entries.
type Fetch struct {
	Term     Term
	From, To EntryID
	MaxBytes int
}

// Fetched answers Fetch with entries that end at To. The answer may begin above From.
type Fetched struct {
	From, To EntryID // as in the Fetch
	Answer   Answer
	Prev     Position // the position before Entries[0], zero if not known; with HaveNot, the position before First
	PrevAt   int64    // AppendedAt of Prev, 0 if not known
	Entries  []Entry  // without holes, up to To
	First    EntryID  // the lowest entry that the replica keeps
}

// Answer says what a replica knows of the entries it was asked for. Have and HaveNot are
// statements about its log. CannotTell says nothing, and is never counted for or against
// anything.
type Answer uint8

const (
	Have       Answer = iota + 1 // the entries are in the answer
	HaveNot                      // this log does not hold them: never written, or trimmed
	CannotTell                   // in a gap, damaged, or above what is known to be committed
)

// Summarize asks a replica for a Summary.
type Summarize struct{}

// Summary answers Summarize: everything up to Commit was committed in terms up to Term. This
// stays true for ever.
type Summary struct {
	Term Term
	// History covers the entries up to Commit. If the term of Commit is forgotten, History has the term that begins
	// above Commit.
	History  History
	Commit   Position // its chain is 0 if the entry can't be read
	CommitAt int64    // AppendedAt of Commit
	Base     Position // the position before the lowest entry kept
	BaseAt   int64    // AppendedAt of Base
	Reigns   Reigns
}

// Release says that all leases granted in Term or before have ended. A writer sends it to give
// its own lease back, and appends no more. A claim repeats it to replicas that may not have
// heard of it.
type Release struct {
	Term Term
	At   int64 // the time of day, if a listed writer gives back its own lease (see Reign); otherwise 0
}

// Released answers Release.
type Released struct{ Term Term }

// Trim asks to drop the entries below First, as far as they are known to be committed.
type Trim struct{ First EntryID }

// Trimmed answers Trim: entries below First are gone, durably. The writer gets a copy.
type Trimmed struct{ First EntryID }

func (Probe) IsRequest() bool     { return true }
func (Prepare) IsRequest() bool   { return true }
func (Begin) IsRequest() bool     { return true }
func (Append) IsRequest() bool    { return true }
func (Fetch) IsRequest() bool     { return true }
func (Release) IsRequest() bool   { return true }
func (Trim) IsRequest() bool      { return true }
func (Summarize) IsRequest() bool { return true }
func (Summary) IsRequest() bool   { return false }
func (Status) IsRequest() bool    { return false }
func (Promise) IsRequest() bool   { return false }
func (Refused) IsRequest() bool   { return false }
func (Appended) IsRequest() bool  { return false }
func (Fetched) IsRequest() bool   { return false }
func (Released) IsRequest() bool  { return false }
func (Trimmed) IsRequest() bool   { return false }

func (m Probe) String() string {
	switch {
	case m.Leaving:
		return "Probe{leaving}"
	case !m.Ticket.IsZero():
		return fmt.Sprintf("Probe{ticket %v}", m.Ticket)
	}
	return "Probe"
}
func (m Status) String() string {
	return fmt.Sprintf("Status{promised %d to %v, lease %v left, last %d, tail %d, flush %d, commit %d, first %d, gaps %d missing %d%s}",
		m.Promised, m.Claim, m.Remaining, m.Last, m.Tail, m.Flush, m.Commit, m.First, m.Gaps, m.Missing,
		flagText(!m.Line.Next.IsZero(), "next ticket "+m.Line.Next.String()))
}
func (m Prepare) String() string {
	return fmt.Sprintf("Prepare{term %d, lease %v%s}", m.Term, m.Lease, flagText(m.Force, "force"))
}
func (m Promise) String() string {
	return fmt.Sprintf("Promise{term %d, history %v, tail %v, commit %d, base %v}", m.Term, m.History, m.Tail, m.Commit, m.Base)
}
func (m Refused) String() string {
	return fmt.Sprintf("Refused{%v, term %d, promised %d to %v, lease %v left}", m.Reason, m.Term, m.Promised, m.Claim, m.Remaining)
}
func (m Begin) String() string {
	return fmt.Sprintf("Begin{term %d, history %v, base %v, mark %v, commit %d%s}", m.Term, m.History, m.Base, m.Mark, m.Commit,
		flagText(m.Reigns != "", "reigns "+m.Reigns.String()))
}
func (m Append) String() string {
	return fmt.Sprintf("Append{term %d, prev %v, entries %v, commit %d, first %d%s}", m.Term, m.Prev, m.Entries, m.Commit, m.First,
		flagText(m.Jump, "jump")+flagText(m.Notice, "notice"))
}
func (m Appended) String() string {
	return fmt.Sprintf("Appended{term %d, flush %d, tail %d, commit %d%s}", m.Term, m.Flush, m.Tail, m.Commit,
		flagText(m.Hole, "hole")+flagText(m.Full, "full")+flagText(m.Unread, "unread"))
}
func (m Fetch) String() string {
	return fmt.Sprintf("Fetch{term %d, %d..%d}", m.Term, m.From, m.To)
}
func (m Fetched) String() string {
	return fmt.Sprintf("Fetched{%d..%d: %v, prev %v, entries %v, first %d}", m.From, m.To, m.Answer, m.Prev, m.Entries, m.First)
}
func (Summarize) String() string { return "Summarize" }
func (m Summary) String() string {
	return fmt.Sprintf("Summary{term %d, history %v, commit %v, base %v}", m.Term, m.History, m.Commit, m.Base)
}
func (m Release) String() string  { return fmt.Sprintf("Release{term %d}", m.Term) }
func (m Released) String() string { return fmt.Sprintf("Released{term %d}", m.Term) }
func (m Trim) String() string     { return fmt.Sprintf("Trim{first %d}", m.First) }
func (m Trimmed) String() string  { return fmt.Sprintf("Trimmed{first %d}", m.First) }

func flagText(set bool, name string) string {
	if !set {
		return ""
	}
	return ", " + name
}

func (r Reason) String() string {
	switch r {
	case RefusedTerm:
		return "term"
	case RefusedLease:
		return "lease"
	case RefusedConfig:
		return "config"
	case RefusedUnknown:
		return "unknown stream"
	case RefusedDamaged:
		return "damaged replica"
	case RefusedStale:
		return "stale attempt"
	case RefusedRole:
		return "secret of another role"
	}
	return fmt.Sprintf("reason %d", uint8(r))
}

func (a Answer) String() string {
	switch a {
	case Have:
		return "have"
	case HaveNot:
		return "have not"
	case CannotTell:
		return "cannot tell"
	}
	return fmt.Sprintf("answer %d", uint8(a))
}

func (e Envelope) String() string {
	return fmt.Sprintf("%v->%v s%d c%d %v: %v", e.From, e.To, e.Stream, e.Config, e.Claim, e.Msg)
}
