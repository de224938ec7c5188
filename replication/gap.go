package replication

import (
	"slices"
	"time"
)

const (
	// backfillBytes limits the size of one chunk of back-fill.
	backfillBytes = 1 << 20
	// backfillAhead is how many chunks may wait for the disk while the next one is asked for.
	backfillAhead = 2
	// backfillTimeout is how long a member may take to answer, unless the transport reports the answer as Underway.
	backfillTimeout = time.Second
	// backfillPause is the pause after every member has failed to help.
	backfillPause = 200 * time.Millisecond
)

// backfill fills the gaps of a replica. It fetches each gap from other nodes in chunks, from the gap's high end down.
// Each chunk is checked before it is kept: it must fit the log above it (I6). The check uses the chain at the gap's end
// or, if damage has left that unknown, the entry that follows.
//
// A chunk that passes the check reveals the chain with which the next lower chunk must end. So the replica requests
// the next chunk while the disk is still writing. Writes become durable in order, and each write stores the gap that
// remains after it. So if the node crashes between two writes, the unfilled part is still recorded as a gap.
type backfill struct {
	asked   *Fetch // the request under way
	overdue Fetch  // the last request that was not answered in time; a late answer still counts
	from    NodeID // the member that was asked
	writing int    // chunks on their way to the disk
	next    int    // index of the member to ask next
	failed  int    // failures in a row
	turn    int    // index of the gap to fill; moves on when all members have failed
	at      Time   // when to continue; while a request is under way, when to give it up
	above   above  // the entry above the current gap, if the gap's chain is not known
	ref     uint64 // ref of the disk read that fetches above; 0 if none is under way

	near    Nearness
	sources []NodeID // see Sources
	ownCopy bool     // this node keeps a copy of entries that were cut off the log (Write.InDoubt), so it is a source too
}

// The type above describes the entry right above a gap.
type above struct {
	id    EntryID
	sum   Sum
	chain Chain
	none  bool // the entry is neither readable nor known to be committed
}

// jump continues the log from the committed entry given by the parameter to, and remembers the skipped entries as a
// gap.
func (r *Replica) jump(to mark) {
	g := Gap{Lo: r.tail.ID + 1, Hi: to.ID, LoChain: r.tail.Chain, HiChain: to.Chain, HiAt: to.at}
	r.state.Gaps = withGap(r.state.Gaps, g)
	r.tail, r.tailAt = to.Position, to.at
}

// withGap returns gaps with g added. Gaps that overlap or touch g are merged with it. The
// merged gap keeps what is known of the chain at its two ends.
func withGap(gaps []Gap, g Gap) []Gap {
	i := slices.IndexFunc(gaps, func(x Gap) bool { return x.Hi+1 >= g.Lo })
	if i < 0 {
		return append(slices.Clip(gaps), g)
	}
	j := i
	for ; j < len(gaps) && gaps[j].Lo <= g.Hi+1; j++ {
		x := gaps[j]
		if x.Lo <= g.Lo {
			g.Lo, g.LoChain = x.Lo, x.LoChain
		}
		if x.Hi >= g.Hi {
			g.Hi, g.HiChain, g.HiAt = x.Hi, x.HiChain, x.HiAt
		}
	}
	return slices.Concat(gaps[:i], []Gap{g}, gaps[j:])
}

// backfillDue is when continueBackfill has something to do.
func (r *Replica) backfillDue() Time {
	b := &r.backfill
	if b.asked != nil {
		return b.at
	}
	if _, ok := r.gapToFill(); !ok || b.ref != 0 || b.writing >= backfillAhead {
		return Never
	}
	return b.at
}

// gapToFill returns the gap to fill next. While the disk is nearly full, the replica fetches only a gap's last entry,
// and only if that entry's chain is unknown. Such an entry was lost to damage, so writing it again takes no new space.
// A Begin or a trim may be waiting for its chain.
func (r *Replica) gapToFill() (Gap, bool) {
	gaps, turn := r.state.Gaps, r.backfill.turn
	for i := range gaps {
		g := gaps[(turn+i)%len(gaps)]
		if r.low && g.HiChain == 0 {
			g.Lo = g.Hi
		}
		if !r.lacksRoomFor(g) || g.HiChain == 0 {
			return g, true
		}
	}
	return Gap{}, false
}

// continueBackfill asks a member for missing entries.
func (r *Replica) continueBackfill(now Time, out *Output) {
	b := &r.backfill
	if now < r.backfillDue() {
		return
	}
	if b.asked != nil { // no answer in time
		b.asked, b.overdue = nil, *b.asked
		r.backfillFailed(now)
		return
	}
	to, ok := r.nextDonor()
	if !ok {
		b.at = Never // there is no other member
		return
	}
	g, _ := r.gapToFill()
	if g.HiChain == 0 && b.above.id != g.Hi+1 {
		b.above.id = g.Hi + 1
		b.ref = r.read(g.Hi+1, g.Hi+1, 1, out)
		return
	}
	b.asked, b.from, b.at = &Fetch{From: g.Lo, To: g.Hi, MaxBytes: backfillBytes}, to, now.Add(backfillTimeout)
	r.answer(Envelope{From: to}, *b.asked, out)
}

// aboveRead handles the result of reading the entry just above the current gap. If that entry is damaged too, it
// becomes part of the gap, provided that it is known to be committed. Otherwise the gap ends at the commit, and its
// entries need no check against an entry above: two committed entries with the same id are the same (I2).
func (r *Replica) aboveRead(now Time, in ReadDone, out *Output) {
	b := &r.backfill
	wanted := b.above.id
	b.ref, b.above = 0, above{}
	switch {
	case in.Err == nil && len(in.Entries) == 1 && in.Entries[0].Check() == nil:
		b.above = aboveOf(in.Entries)
	case in.Bad == wanted && wanted > r.commit:
		b.above = above{id: wanted, none: true}
	case in.Bad != wanted:
		b.turn++
		b.at = now.Add(backfillPause)
	}
}

// aboveOf returns the first of the given entries, in the form that describes the entry above a gap.
func aboveOf(entries []Entry) above {
	return above{id: entries[0].ID, sum: entries[0].Sum, chain: entries[0].Chain}
}

// nextDonor returns the next node to ask: another member, or a node that may have a copy that is set aside (see
// Sources).
func (r *Replica) nextDonor() (NodeID, bool) {
	donors, members := r.donors(), len(r.config.Nodes())
	for i := range donors {
		at := (r.backfill.next + i) % len(donors)
		if donors[at] != r.self || at >= members {
			r.backfill.next = at
			return donors[at], true
		}
	}
	return 0, false
}

// backfillFailed moves on to the next member, after a pause when all have failed.
func (r *Replica) backfillFailed(now Time) {
	b := &r.backfill
	b.next++
	b.failed++
	b.at = now
	if b.failed >= len(r.donors())-1 {
		b.failed = 0
		b.turn++
		b.at = now.Add(backfillPause)
	}
}

// fetched handles a chunk of a gap.
func (r *Replica) fetched(now Time, env Envelope, m Fetched, out *Output) {
	b := &r.backfill
	expected := b.asked != nil && env.From == b.from && m.From == b.asked.From && m.To == b.asked.To
	late := m.Answer == Have && m.From == b.overdue.From && m.To == b.overdue.To && b.ref == 0 && !r.low
	if !expected && !late {
		return // a duplicate
	}
	b.asked, b.at = nil, now
	if env.Config == 0 || r.isVoid(env) {
		m = r.proven(m)
	}
	if !r.followsTrimsOf(env) {
		m.First = 0
	}
	i := r.gapOf(m.To)
	switch {
	case i < 0: // trimmed in the meantime
	case m.Answer == HaveNot && m.First > m.To:
		// That member has trimmed all of the gap, so this replica trims it too.
		r.trim.wanted = max(r.trim.wanted, m.First)
		if g := r.state.Gaps[i]; m.Prev.ID == g.Hi && r.connects(g, m.Prev.Chain) {
			r.state.Gaps = slices.Clone(r.state.Gaps)
			r.state.Gaps[i].HiChain, r.state.Gaps[i].HiAt = m.Prev.Chain, m.PrevAt
		}
		r.backfillFailed(now)
	case m.Answer == Have && r.closes(r.state.Gaps[i], m):
		b.failed, b.overdue = 0, Fetch{}
		if !expected { // prefer this sender: the member that was asked later would first send a useless chunk (testdata/gap/late_donor)
			b.next = max(slices.Index(r.donors(), env.From), 0)
		}
		b.writing++
		r.closeGap(i, m, out)
	default:
		r.backfillFailed(now)
	}
}

// fetchRefused handles the answer of a node that has no copy.
func (r *Replica) fetchRefused(now Time, from NodeID) {
	if b := &r.backfill; b.asked != nil && from == b.from {
		b.asked = nil
		r.backfillFailed(now)
	}
}

// closes reports whether m's entries are the high end of g.
func (r *Replica) closes(g Gap, m Fetched) bool {
	n := len(m.Entries)
	return n > 0 && m.Entries[0].ID >= g.Lo && m.Entries[n-1].ID == g.Hi &&
		r.connects(g, m.Entries[n-1].Chain) && checkPiece(m.Prev, m.Entries) == nil
}

// connects reports whether the log above g follows an entry with chain c.
func (r *Replica) connects(g Gap, c Chain) bool {
	if g.HiChain != 0 {
		return c == g.HiChain
	}
	a := r.backfill.above
	return a.id == g.Hi+1 && (a.none || c.Next(a.sum) == a.chain)
}

// closeGap writes a checked chunk and shrinks the gap by it.
func (r *Replica) closeGap(i int, m Fetched, out *Output) {
	g := r.state.Gaps[i]
	gaps := slices.Clone(r.state.Gaps)
	w := Write{Entries: m.Entries}
	low, known := m.Entries[0].ID, follows(m.Prev, m.Entries)
	switch {
	case low == g.Lo:
		must(!known || g.LoChain == 0 || m.Prev.Chain == g.LoChain, "I6", "stream %d: gap %v: the entry before it has chain %016x, its successor says %016x",
			r.stream, g, uint64(g.LoChain), uint64(m.Prev.Chain))
		gaps = slices.Delete(gaps, i, i+1)
	case known && low <= m.First:
		// The member that sent this has trimmed the rest of the gap.
		r.setFirst(mark{m.Prev, m.PrevAt})
		w.Below = r.state.First
		gaps = slices.Delete(gaps, 0, i+1)
	default:
		gaps[i].Hi, gaps[i].HiChain, gaps[i].HiAt = low-1, m.Prev.Chain, m.PrevAt
		r.backfill.above = aboveOf(m.Entries)
	}
	r.state.Gaps = gaps
	w.State = r.stateCopy()
	r.write(w, Envelope{Msg: m}, out)
	if w.Below > 0 {
		r.trim.seq = r.lastSeq
	}
}

// gapOf returns the index of the gap that ends with entry hi, or -1. It ignores the gap's low end, so that frequent
// trims at that end do not invalidate every chunk that is in flight.
func (r *Replica) gapOf(hi EntryID) int {
	return slices.IndexFunc(r.state.Gaps, func(g Gap) bool { return g.Hi == hi })
}
