package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Damage is a fault that Verify has found in a stream.
type Damage struct {
	Stream replication.StreamID
	// First..Last are the damaged entries; 0 means the stream's state or commit.
	First, Last replication.EntryID
	What        string
}

// Bookmark is the position of a Verifier, from which another Verifier can continue later.
type Bookmark struct {
	Next  replication.EntryID // the next entry to check
	Chain replication.Chain   // the chain of the entry before Next
}

// Verifier checks everything that is stored of one stream, committed or not. Each entry
// must have its checksum, follow from the one before, have the term that the history gives
// it, and belong to a complete group. No entry may be missing, except in a gap. The state
// and the commit must agree with the entries and with each other.
type Verifier struct {
	store  *Store
	stream replication.StreamID
	state  replication.State
	commit replication.EntryID
	intact bool // the state and the commit can be read

	tail  replication.EntryID // the last entry, as far as known at the start
	next  replication.EntryID
	prev  replication.Entry // the entry before next, as far as known
	known bool              // the chain of prev is known
	other replication.Chain // if prev's chain was wrong: the value that it should have had
	whole bool              // prev is a real entry that was checked, not just a position
	found []Damage
}

// VerifiedStreams lists all streams of which anything is stored, in ascending order.
func (s *Store) VerifiedStreams() ([]replication.StreamID, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.users.leave()
	var ids []replication.StreamID
	for _, space := range []byte{format.StateSpace, format.CommitSpace, format.EntrySpace} {
		err := s.list(space, func(id replication.StreamID) { ids = append(ids, id) })
		if err != nil && !errors.Is(err, node.ErrDamaged) {
			return nil, err
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// Verify starts a check of a stream. The check resumes at the given bookmark, unless the bookmark is zero or does not
// match the stored entries.
func (s *Store) Verify(stream replication.StreamID, from Bookmark) (*Verifier, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.users.leave()
	v := &Verifier{store: s, stream: stream, intact: true}
	if err := v.loadState(); err != nil {
		return nil, err
	}
	if err := v.findTail(); err != nil {
		return nil, err
	}
	v.next = v.state.First
	v.prev = replication.Entry{ID: v.state.Base.ID, Chain: v.state.Base.Chain, AppendedAt: v.state.BaseAt}
	v.known = v.intact
	if e, ok := v.entry(from.Next - 1); ok && from.Next > v.next && e.Chain == from.Chain {
		v.next, v.prev, v.known, v.whole = from.Next, e, true, true
		v.found = nil // the earlier Verifier has reported it
	}
	return v, nil
}

// loadState reads and checks the state and the commit.
func (v *Verifier) loadState() error {
	there := false
	state := v.store.getOf(v.stream, format.StateSpace, func(value []byte) (err error) {
		there = true
		v.state, err = format.DecodeState(v.stream, value)
		return err
	})
	var commit error
	v.commit, commit = v.store.commitOf(v.stream)
	for what, err := range map[string]error{"state": state, "commit": commit} {
		var c *CorruptError
		switch {
		case errors.As(err, &c):
			v.intact = false
			v.report(0, 0, "the %s cannot be read: %v", what, c.Err)
		case err != nil:
			return err
		}
	}
	if v.intact && !there {
		v.intact = false
		v.report(0, 0, "there are entries, but no state")
	}
	if !v.intact {
		v.state, v.commit = replication.State{}, 0
		return nil
	}
	for _, what := range inconsistencies(&v.state, v.commit) {
		v.report(0, 0, "%s", what)
	}
	return nil
}

// inconsistencies describes the contradictions between the parts of a state, and between
// the state and the commit.
func inconsistencies(st *replication.State, commit replication.EntryID) (wrong []string) {
	say := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	if st.First < 1 || st.Base.ID+1 != st.First {
		say("the first entry is %d, the one before it %d", st.First, st.Base.ID)
	}
	if commit+1 < st.First {
		say("entries below %d are trimmed, but only those up to %d are committed", st.First, commit)
	}
	for i, g := range st.Gaps {
		switch {
		case g.Lo > g.Hi || g.Lo < st.First || i > 0 && g.Lo <= st.Gaps[i-1].Hi+1:
			say("the gap %v is empty, too low, or not apart from the one before: %v", g, st.Gaps)
		case g.Hi > commit:
			say("the gap %v is above the last committed entry, %d", g, commit)
		}
	}
	for i, s := range st.History {
		if i > 0 && (s.Term <= st.History[i-1].Term || s.Start <= st.History[i-1].Start) {
			say("the history %v does not rise", st.History)
		}
		if s.Term > st.Promised {
			say("the history %v has a greater term than the promised one, %d", st.History, st.Promised)
		}
	}
	if st.History.Forgotten(st.First) > commit {
		say("the history %v does not include entry %d", st.History, max(st.First, commit))
	}
	return wrong
}

// findTail finds the last entry, and also the first one if the state cannot be read.
func (v *Verifier) findTail() error {
	c, err := v.store.readCursor(v.stream, 0, format.LastEntryID)
	if err != nil {
		return err
	}
	c.noData = true
	v.tail = v.commit
	if c.last() {
		v.tail = max(v.tail, c.entry.ID)
	}
	if c.err == nil && !v.intact && c.first() {
		v.state.First = c.entry.ID
	}
	v.state.First = max(v.state.First, 1)
	c.close() // the check itself will find the same error
	return nil
}

// Left estimates how many entries are still to be checked.
func (v *Verifier) Left() uint64 {
	n := uint64(v.tail+1) - min(uint64(v.next), uint64(v.tail+1))
	for _, g := range v.state.Gaps {
		if g.Lo >= v.next {
			n -= min(n, uint64(g.Hi-g.Lo+1))
		}
	}
	return n
}

// Bookmark returns the position from which another Verifier can continue; zero if there
// is none.
func (v *Verifier) Bookmark() Bookmark {
	if !v.known || !v.whole {
		return Bookmark{}
	}
	return Bookmark{Next: v.next, Chain: v.prev.Chain}
}

// Step checks about the given number of bytes of entries. It returns how many bytes it has read, and the damage that
// it has found. done is true after the last entry.
func (v *Verifier) Step(bytes int64) (read int64, found []Damage, done bool, err error) {
	if err := v.store.enter(); err != nil {
		return 0, nil, false, err
	}
	defer v.store.users.leave()
	read, done, err = v.step(bytes)
	found, v.found = v.found, nil
	return read, found, done, err
}

func (v *Verifier) step(bytes int64) (read int64, done bool, err error) {
	to := format.LastEntryID
	for _, g := range v.state.Gaps {
		if g.Lo <= v.next && v.next <= g.Hi {
			v.passGap(g)
			return 0, false, nil
		}
		if g.Lo > v.next {
			to = min(to, g.Lo-1)
		}
	}
	c, err := v.store.readCursor(v.stream, v.next, to)
	if err != nil {
		return 0, false, err
	}
	ok := c.first()
	for ; ok && read < bytes; ok = c.next() {
		if c.entry.ID > v.next {
			v.report(v.next, c.entry.ID-1, "missing")
			v.known = false
		}
		v.check(&c.entry)
		read += int64(c.entry.Size())
	}
	if err := c.close(); err != nil && c.err == nil {
		return read, false, err
	}
	var damage *CorruptError
	switch {
	case errors.As(c.err, &damage):
		return read, v.passDamage(to, damage), nil
	case c.err != nil:
		return read, false, c.err
	case ok: // there are more entries
		return read, false, nil
	case to != format.LastEntryID: // the range ended before a gap
		if v.next <= to {
			v.report(v.next, to, "missing")
			v.next, v.known = to+1, false
		}
		return read, false, nil
	}
	v.finish()
	return read, true, nil
}

// check compares an entry with the state, and with the one before it.
func (v *Verifier) check(e *replication.Entry) {
	other := replication.Chain(0)
	if c := v.prev.Chain.Next(e.Sum); v.known && c != e.Chain && (v.other == 0 || v.other.Next(e.Sum) != e.Chain) {
		v.report(e.ID, e.ID, "its chain is %016x, but %016x follows from the entries before", uint64(e.Chain), uint64(c))
		other = c
	}
	v.other = other
	if t := v.state.History.TermAt(e.ID); v.intact && t != e.Term && e.ID >= v.state.History.Forgotten(v.state.First) {
		v.report(e.ID, e.ID, "its term is %d, but %d according to the history", e.Term, t)
	}
	if v.known && e.AppendedAt < v.prev.AppendedAt {
		v.report(e.ID, e.ID, "it was appended before the entry before it")
	}
	if v.known && v.whole && !v.prev.GroupEnd && e.Term != v.prev.Term {
		v.report(v.prev.ID, v.prev.ID, "its group continues in another term")
	}
	if e.ID == v.commit && !e.GroupEnd {
		v.report(e.ID, e.ID, "it is the last committed entry, but not the last of its group")
	}
	v.prev, v.known, v.whole = *e, true, true
	v.prev.Data = nil
	v.next = e.ID + 1
}

// passGap continues after a gap.
func (v *Verifier) passGap(g replication.Gap) {
	if v.known && v.next == g.Lo && g.LoChain != 0 && v.prev.Chain != g.LoChain {
		v.report(g.Lo-1, g.Lo-1, "its chain is %016x, but %016x according to the gap after it", uint64(v.prev.Chain), uint64(g.LoChain))
	}
	v.prev = replication.Entry{ID: g.Hi, Chain: g.HiChain, AppendedAt: g.HiAt}
	v.next, v.known, v.whole, v.other = g.Hi+1, g.HiChain != 0, false, 0
}

// passDamage reports a run of unreadable entries, and continues after that run. The run ends no later than the entry
// given by the parameter to. The result done is true if no entry follows the run.
func (v *Verifier) passDamage(to replication.EntryID, damage *CorruptError) (done bool) {
	last := max(v.next, min(to, v.tail))
	behind := false
	for ahead := replication.EntryID(64); !behind; ahead *= 8 {
		high := to
		if v.next+ahead > v.next {
			high = min(to, v.next+ahead)
		}
		var low replication.EntryID
		if low, behind = v.lowest(high); behind {
			last = low - 1
			if _, ok := v.entry(last); ok && last > v.next { // going back, Pebble fails one key early
				last--
			}
		}
		if high == to {
			break
		}
	}
	v.report(v.next, last, "%v", damage.Err)
	v.next, v.known = last+1, false
	return !behind && to == format.LastEntryID
}

// lowest returns the lowest entry, not below v.next, from which all stored entries up to high can be read; ok is false
// if there is none.
func (v *Verifier) lowest(high replication.EntryID) (low replication.EntryID, ok bool) {
	c, err := v.store.readCursor(v.stream, v.next, high)
	if err != nil {
		return 0, false
	}
	defer c.close()
	for found := c.last(); found && (!ok || c.entry.ID == low-1); found = c.prev() {
		low, ok = c.entry.ID, true
	}
	return low, ok && low > v.next
}

// entry returns an entry, if it can be read.
func (v *Verifier) entry(id replication.EntryID) (e replication.Entry, ok bool) {
	c, err := v.store.readCursor(v.stream, id, id)
	if err != nil {
		return e, false
	}
	defer c.close()
	if c.first() {
		e, ok = c.entry, true
		e.Data = nil
	}
	return e, ok
}

// finish checks the end of the log against the commit and the last group.
func (v *Verifier) finish() {
	end := v.next - 1
	switch {
	case end < v.commit:
		v.report(v.next, v.commit, "missing")
		v.next = v.commit + 1
	case v.stream != node.StreamOf(v.stream):
		// The move of a void copy may have stopped in the middle of a group. That loses nothing, because the original
		// copy still exists.
	case v.known && v.whole && !v.prev.GroupEnd:
		v.report(end, end, "it is the last entry, but its group is not complete")
	}
}

func (v *Verifier) report(first, last replication.EntryID, format string, args ...any) {
	v.found = append(v.found, Damage{Stream: v.stream, First: first, Last: cmp.Or(last, first), What: fmt.Sprintf(format, args...)})
}

// Commit is the last entry that the replica knows to be committed.
func (v *Verifier) Commit() replication.EntryID { return v.commit }

// Members are the nodes that hold the stream; empty if the state is damaged.
func (v *Verifier) Members() []replication.NodeID { return v.state.Config.Members }

// Next is the next entry to check.
func (v *Verifier) Next() replication.EntryID { return v.next }
