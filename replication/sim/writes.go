package sim

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// The type seen holds what a replica last said about itself.
type seen struct {
	commit replication.EntryID
}

// checkWrite checks a write before the disk does it.
func (h *host) checkWrite(wr *replication.Write) {
	w, d := h.world, &h.disk
	now := &d.visible
	if wr.Stream != stream {
		w.fail(CheckOrigin, "%v writes to stream %d", h.id, wr.Stream)
	}
	if wr.Seq != d.written+1 {
		w.fail(CheckDense, "%v numbers a write %d after %d", h.id, wr.Seq, d.written)
	}
	if wr.Commit != 0 {
		if wr.Commit < now.commit {
			w.fail(CheckTruncate, "%v remembers commit %d after %d", h.id, wr.Commit, now.commit)
		}
		w.ledger.learn(wr.Commit, begunAt(now.state.History), h.id.String())
	}
	if wr.State != nil {
		h.checkState(&now.state, wr.State)
	}
	if wr.Truncate {
		// A summary may bring an older history, or none.
		h.checkTruncate(wr.Above, max(begunAt(wr.State.History), begunAt(now.state.History)))
	}
	if wr.Below > now.low && wr.Below-1 > min(w.ledger.frontier(), w.ledger.trims) {
		w.fail(CheckTrim, "%v drops entries below %d; committed is %d, a trim to %d was asked for", h.id, wr.Below, w.ledger.frontier(), w.ledger.trims)
	}
	for i := range wr.Entries {
		w.ledger.checkEntry(&wr.Entries[i], h.id)
	}
	if n := len(wr.Entries); n > 0 && now.missing(wr.Entries[n-1].ID) {
		h.pieces = slices.DeleteFunc(h.pieces, func(seq uint64) bool { return seq <= d.synced })
		h.pieces = append(h.pieces, wr.Seq)
		if len(h.pieces) > piecesMax {
			w.fail(CheckMemory, "%v has %d pieces of gaps under way", h.id, len(h.pieces))
		}
	}
}

func (h *host) checkState(was, next *replication.State) {
	w := h.world
	switch {
	case next.Promised < was.Promised:
		w.fail(CheckTerms, "%v promises term %d after %d", h.id, next.Promised, was.Promised)
	case next.Promised == was.Promised && next.Claim != was.Claim && was.Promised != 0 && !next.Claim.IsZero():
		w.fail(CheckPromise, "%v promises term %d to %v after %v", h.id, next.Promised, next.Claim, was.Claim)
	case next.First < was.First:
		w.fail(CheckTrim, "%v keeps entries from %d after %d", h.id, next.First, was.First)
	case next.First > 1 && next.First-1 > min(w.ledger.frontier(), w.ledger.trims):
		w.fail(CheckTrim, "%v keeps entries from %d; committed is %d, a trim to %d was asked for", h.id, next.First, w.ledger.frontier(), w.ledger.trims)
	case next.Config.Number > w.config.Number || next.Config.Number < was.Config.Number:
		w.fail(CheckOrigin, "%v takes %v", h.id, next.Config)
	}
	for i := 1; i < len(next.History); i++ {
		if a, b := next.History[i-1], next.History[i]; b.Term <= a.Term || b.Start <= a.Start {
			w.fail(CheckTerms, "%v has history %v", h.id, next.History)
		}
	}
	if from := next.History.Forgotten(next.First); from > w.ledger.frontier() {
		w.fail(CheckTerms, "%v has history %v, committed is %d", h.id, next.History, w.ledger.frontier())
	} else if n := len(w.ledger.forgotten); from > 0 && (n == 0 || from > w.ledger.forgotten[n-1].below) {
		w.covered(pathTermsForgotten)
		w.ledger.forgotten = append(w.ledger.forgotten, forgotten{from, h.known})
	}
	if n := len(next.History); n > 0 && next.History[n-1].Term > next.Promised {
		w.fail(CheckTerms, "%v has history %v, promised %d", h.id, next.History, next.Promised)
	}
	// A log normally takes a new history from the writer that has its promise. It may take another history only when it
	// skips committed entries that it lacks, which leaves a gap or a later first entry.
	jumped := len(next.Gaps) > 0 && !slices.Equal(next.Gaps, was.Gaps) || next.First > was.First
	if b := begunAt(next.History); b != begunAt(was.History) && !jumped && (b != next.Promised || next.Claim.IsZero()) {
		w.fail(CheckPromise, "%v takes the history of term %d after it promised %d", h.id, b, next.Promised)
	}
	if next.Released && !(was.Released && was.Promised == next.Promised) && next.Promised > w.leases.past {
		w.fail(CheckLease, "%v says that the lease of term %d has ended, which no message said", h.id, next.Promised)
	}
	h.checkGaps(was, next)
}

// A value of type forgotten records that a replica was the first to forget the terms below an entry, and which members
// the replica knew then.
type forgotten struct {
	below  replication.EntryID
	config replication.Configuration
}

// begunAt returns the last term of a log's history, or 0. The log is a prefix of the log of that term's writer.
func begunAt(h replication.History) replication.Term {
	if len(h) == 0 {
		return 0
	}
	return h[len(h)-1].Term
}

func (h *host) checkGaps(was, next *replication.State) {
	w := h.world
	var end replication.EntryID
	for _, g := range next.Gaps {
		if g.Lo > g.Hi || g.Lo <= end || g.Lo < next.First {
			w.fail(CheckBackfill, "%v has gaps %v, first %d", h.id, next.Gaps, next.First)
		}
		end = g.Hi + 1 // gaps must not touch
		if g.Hi > w.ledger.frontier() {
			w.fail(CheckBackfill, "%v has gap %v beyond what is committed, %d", h.id, g, w.ledger.frontier())
			return
		}
		if g.HiChain != 0 && g.HiChain != w.ledger.chain(g.Hi) || g.LoChain != 0 && g.LoChain != w.ledger.chain(g.Lo-1) {
			w.fail(CheckBackfill, "%v has gap %v with chains %04x and %04x, committed are %04x and %04x",
				h.id, g, g.LoChain, g.HiChain, w.ledger.chain(g.Lo-1), w.ledger.chain(g.Hi))
		}
	}
	if next.First > 1 && next.Base.ID == next.First-1 && next.Base.ID <= w.ledger.frontier() && next.Base.Chain != w.ledger.chain(next.Base.ID) {
		w.fail(CheckLost, "%v has base %v, committed has chain %04x", h.id, next.Base, w.ledger.chain(next.Base.ID))
	}
	before, after := missingIn(was.Gaps), missingIn(next.Gaps)
	switch {
	case after > before:
		w.covered(pathGapOpened)
	case after == 0 && before > 0:
		w.covered(pathGapClosed)
	case after < before:
		w.covered(pathGapShrunk)
	}
	if after > before && len(next.Gaps) > 0 && next.Gaps[len(next.Gaps)-1].Hi < h.disk.visible.tail() {
		w.covered(pathDamageGap)
	}
	w.ledger.trimmed = max(w.ledger.trimmed, next.First)
	if len(was.Gaps) > 0 && next.First > was.Gaps[0].Lo {
		w.covered(pathTrimOverGap)
	}
	if next.First > was.First && was.First > 0 {
		w.covered(pathTrimmed)
		if h.room.low {
			w.covered(pathTrimFull)
		}
	}
}

func missingIn(gaps []replication.Gap) (n replication.EntryID) {
	for _, g := range gaps {
		n += g.Hi - g.Lo + 1
	}
	return n
}

// checkTruncate checks that a truncation drops no committed entry from a log that has followed term t. It also
// remembers how far the log matched the committed log. The log must not end below that point, even where others have
// trimmed, or its ids could be given out again.
//
// There are two exceptions. The log may drop an entry that a later term has committed, because that term did not
// count this replica, and its majority keeps the entry. It may also drop an entry whose term was forgotten while this
// node was not a member.
func (h *host) checkTruncate(above replication.EntryID, t replication.Term) {
	w, now := h.world, &h.disk.visible
	if above < now.tail() {
		w.covered(pathTruncated)
	}
	if above < now.commit {
		w.fail(CheckTruncate, "%v truncates above %d, below its commit %d", h.id, above, now.commit)
	}
	for id := min(now.tail(), w.ledger.frontier()); id > above; id-- {
		e := now.entry(id)
		if e == nil || e.Chain != w.ledger.chain(id) || w.ledger.committed[id-1].since > t {
			continue
		}
		h.reached = id
		i := slices.IndexFunc(w.ledger.forgotten, func(f forgotten) bool { return id < f.below })
		if id >= w.ledger.trimmed && (i < 0 || w.ledger.forgotten[i].config.Has(h.id)) {
			w.fail(CheckTruncate, "%v truncates above %d and drops %v, committed up to %d", h.id, above, *e, w.ledger.frontier())
		}
		return
	}
}

// checkTail checks a log after a write: the new entries connect, and the log ends at the end of
// a group.
func (h *host) checkTail(wr *replication.Write) {
	w, now := h.world, &h.disk.visible
	tail := now.tail()
	if tail < h.reached {
		w.fail(CheckTruncate, "%v held the committed log up to %d and ends at %d now", h.id, h.reached, tail)
	}
	h.reached = 0
	if n := len(wr.Entries); n > 0 {
		first := wr.Entries[0].ID
		prev, at, ok := now.position(first - 1)
		if !ok && h.isPiece(wr) {
			prev, at = replication.Position{ID: first - 1, Chain: w.ledger.chain(first - 1)}, 0
		} else if !ok {
			w.fail(CheckDense, "%v stores %v without the entry before; gaps %v", h.id, wr.Entries, now.state.Gaps)
			return
		}
		if err := replication.CheckRun(prev, wr.Entries); err != nil {
			w.fail(CheckDense, "%v stores %v after %v: %v", h.id, wr.Entries, prev, err)
			return
		}
		h.checkRise(wr.Entries, at)
		for i := range wr.Entries {
			if e, t := &wr.Entries[i], now.state.History.TermAt(wr.Entries[i].ID); t != e.Term && (t != 0 || e.ID >= max(w.ledger.trimmed, now.state.History.Forgotten(now.state.First))) {
				w.fail(CheckTerms, "%v stores %v under history %v", h.id, *e, now.state.History)
			}
		}
		if h.isPiece(wr) {
			h.checkBackfill(wr.Entries)
		}
	}
	if e := now.entry(tail); e != nil && !e.GroupEnd {
		w.fail(CheckGroup, "the log of %v ends with %v, in the middle of a group", h.id, *e)
	}
	if now.commit > tail {
		w.fail(CheckLost, "%v has commit %d and a log up to %d", h.id, now.commit, tail)
	}
}

// checkPending checks how much a replica holds in memory. A replica holds whatever is not durable yet. That must be
// limited to what a writer sends before it gets an answer, plus a few pieces of a gap.
func (h *host) checkPending() {
	w, bytes, others := h.world, 0, 0
	for i := range h.disk.pending {
		switch wr := &h.disk.pending[i]; {
		case len(wr.Entries) == 0:
			others++
		case !h.isPiece(wr):
			bytes += entryBytes(wr.Entries)
		}
	}
	if limit := w.weights.pendingMax(); bytes > limit || others > writesMax {
		w.fail(CheckMemory, "%v has %d bytes of new entries under way (at most %d), and %d writes without entries", h.id, bytes, limit, others)
	}
}

// piecesMax is how many pieces of gaps one replica may have on their way to the disk.
const piecesMax = 2

// isPiece reports whether wr fills a piece of a gap.
func (h *host) isPiece(wr *replication.Write) bool { return slices.Contains(h.pieces, wr.Seq) }

// writesMax is how many writes without entries one replica may have under way.
const writesMax = 400

func (h *host) checkRise(entries []replication.Entry, at int64) {
	for i := range entries {
		if entries[i].AppendedAt < at {
			h.world.fail(CheckOrder, "%v stores %v of time %d after %d", h.id, entries[i], entries[i].AppendedAt, at)
		}
		at = entries[i].AppendedAt
	}
}

func (h *host) checkBackfill(entries []replication.Entry) {
	w := h.world
	for i := range entries {
		e := &entries[i]
		if e.ID > w.ledger.frontier() || e.Chain != w.ledger.chain(e.ID) {
			w.fail(CheckBackfill, "%v fills in %v, which is not what is committed up to %d", h.id, *e, w.ledger.frontier())
			return
		}
	}
}

// look checks what the replica says about itself after a step.
func (h *host) look() {
	w := h.world
	if h.void {
		return
	}
	commit := h.replica.Commit()
	if commit != h.seen.commit {
		if commit < h.seen.commit {
			w.fail(CheckTruncate, "%v knows commit %d after %d", h.id, commit, h.seen.commit)
		}
		h.seen.commit = commit
		w.ledger.learn(commit, begunAt(h.disk.visible.state.History), h.id.String())
		h.checkCommit(commit)
	}
	if flush := h.replica.Flush(); max(flush, commit) > h.disk.durable.tail() {
		w.fail(CheckDurable, "%v says %d is durable and %d committed, its log is up to %d", h.id, flush, commit, h.disk.durable.tail())
	}
}

// checkCommit checks that a replica's commit is right: up to it, its log is the committed one,
// and so are all reads.
func (h *host) checkCommit(commit replication.EntryID) {
	w, now := h.world, &h.disk.visible
	if commit > now.tail() {
		w.fail(CheckLost, "%v knows commit %d and has a log up to %d", h.id, commit, now.tail())
		return
	}
	if w.failure != nil || commit == 0 {
		return
	}
	if p, _, ok := now.position(commit); ok && p.Chain != w.ledger.chain(commit) {
		w.fail(CheckLost, "%v takes %v for committed; what is committed there has chain %04x", h.id, p, uint64(w.ledger.chain(commit))&0xffff)
	} else if !ok && !now.missing(commit) && commit >= now.state.First {
		w.fail(CheckLost, "%v takes %d for committed and does not have it", h.id, commit)
	}
	// The commit must end a group, unless it comes from a trim: a trim may end inside a group, and shows that the
	// entries up to there are committed.
	if commit >= w.ledger.trimmed && !w.ledger.committed[commit-1].end {
		w.fail(CheckGroup, "%v takes a part of a group for committed, up to %d", h.id, commit)
	}
}
