package question

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Answer is what one node has said.
type Answer struct {
	replication.End
	From   replication.NodeID
	Config replication.ConfigNumber // the configuration of the term that its replica has promised
}

// AnswerIn returns the answer that an envelope carries, to either replication.AskEnd or replication.Probe.
func AnswerIn(e *replication.Envelope) (a Answer, ok bool) {
	switch m := e.Msg.(type) {
	case replication.End:
		a.End = m
	case replication.Status:
		a.End = replication.End{Hosted: true, First: m.First, Last: m.Last, Flush: m.Flush, Commit: m.Commit}
	case replication.Refused:
	default:
		return a, false
	}
	a.From, a.Config = e.From, e.Config
	return a, true
}

// MayBeVoid reports whether a member of c may have a void replica, which is one that a recovery has left out. That is
// impossible in the configuration that the recovery itself has made, because all its members are survivors.
func MayBeVoid(c replication.Configuration) bool { return 0 < c.Recovered && c.Recovered < c.Number }

// IsVoid reports whether an answer comes from a void replica, whose last promise dates from before the loss of a
// majority. Until the next claim, the promises of the survivors are just as old. So if c directly follows the
// recovery's configuration, its old members, which are the survivors, do not count as void.
func (a Answer) IsVoid(c replication.Configuration) bool {
	survivor := c.Number == c.Recovered+1 && slices.Contains(c.Old, a.From)
	return a.Hosted && MayBeVoid(c) && a.Config < c.Recovered && !survivor
}

// Tally has the answers to one question.
type Tally struct {
	Config  replication.Configuration // the configuration in which the question was asked
	Answers []Answer                  // at most one from each node
}

// Of returns the answer of a node, or nil.
func (t Tally) Of(n replication.NodeID) *Answer {
	for i := range t.Answers {
		if t.Answers[i].From == n {
			return &t.Answers[i]
		}
	}
	return nil
}

// Counts reports whether a node has answered for a replica that counts (Q4).
func (t Tally) Counts(n replication.NodeID) bool {
	a := t.Of(n)
	return a != nil && a.Hosted && t.Config.Has(n) && a.Config <= t.Config.Number && !a.IsVoid(t.Config)
}

// IsMajority reports whether the answers that count come from a majority of the members.
func (t Tally) IsMajority() bool { return t.Config.Majority(t.Counts) }

// Point returns the highest entry that a majority may hold. No later entry can have been acknowledged or read. Point
// requires IsMajority. It assumes that each silent member may hold any entry. While the members change, it allows for
// a writer that still appends only to the old members, and for one that already appends to the new ones.
func (t Tally) Point() replication.EntryID {
	// After a recovery, one survivor alone may have an acknowledged entry, until a new term has brought a majority up
	// to date.
	served := t.Config.Majority(func(n replication.NodeID) bool { return t.Counts(n) && t.Config.SinceRecovery(t.Of(n).Last) })
	var highest replication.EntryID
	for _, a := range t.Answers {
		mayHold := func(n replication.NodeID) bool { return !t.Counts(n) || t.Of(n).Flush >= a.Flush }
		if t.Counts(a.From) && (!served || t.Config.Blocks(mayHold)) {
			highest = max(highest, a.Flush)
		}
	}
	return highest
}

// Furthest returns the answer of the replica with the highest commit. It also returns the highest first entry of any
// answer.
func (t Tally) Furthest() (furthest Answer, first replication.EntryID) {
	for _, a := range t.Answers {
		if t.Counts(a.From) && (furthest.From == 0 || a.Commit > furthest.Commit) {
			furthest = a
		}
		if t.Counts(a.From) || t.isLeased(a) {
			first = max(first, a.First)
		}
	}
	return furthest, first
}

// Lease returns what a writer with a valid lease has said.
func (t Tally) Lease() (l replication.Leased, ok bool) {
	if i := slices.IndexFunc(t.Answers, t.isLeased); i >= 0 {
		return t.Answers[i].Lease, true
	}
	return l, false
}

func (t Tally) isLeased(a Answer) bool {
	return a.Lease.Term != 0 && t.Config.SinceRecovery(a.Lease.Term)
}

// Writer returns the node that probably has the stream's writer; 0 if none has.
func (t Tally) Writer() replication.NodeID {
	var newest Answer
	for _, a := range t.Answers {
		if t.Counts(a.From) && a.Last > newest.Last {
			newest = a
		}
	}
	return newest.Writer
}

// isDecided reports whether the answers of a majority are enough for a read, so that it need not wait for the others.
func (t Tally) isDecided() bool {
	furthest, _ := t.Furthest()
	lease, _ := t.Lease()
	return lease.Ahead || furthest.Commit >= t.Point()
}
