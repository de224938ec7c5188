package sim

import (
	"github.com/walle-log/walle/replication"
)

// checkSend checks a message that one of the host's machines sends.
func (h *host) checkSend(env *replication.Envelope) {
	w := h.world
	if env.Stream != stream || env.From != h.id || env.Config == 0 || env.Config > w.config.Number {
		w.fail(CheckOrigin, "%v sends %v", h.id, *env)
	}
	durable := &h.disk.durable
	switch m := env.Msg.(type) {
	case replication.Promise:
		h.checkPromise(env.Claim, &m)
		w.ledger.answersPromise(h, m.Term)
	case replication.Appended:
		if m.Flush > durable.tail() || m.Tail > h.disk.visible.tail() {
			w.fail(CheckDurable, "%v: the durable log ends at %d, the written at %d", *env, durable.tail(), h.disk.visible.tail())
		}
		if last := durable.state.History.TermAt(replication.EntryID(1 << 63)); m.Term != durable.state.Promised || m.Term != last && !m.Hole {
			w.fail(CheckDurable, "%v: durable is a promise of %d and history %v", *env, durable.state.Promised, durable.state.History)
		}
		if m.Full != h.room.low {
			w.fail(CheckSpace, "%v: its disk is nearly full: %v", *env, h.room.low)
		}
		w.ledger.learn(m.Commit, m.Term, h.id.String())
	case replication.Status:
		if m.Flush > min(m.Tail, durable.tail()) || m.Commit > w.ledger.frontier() {
			w.fail(CheckAnswer, "%v: the durable log ends at %d, committed is %d", *env, durable.tail(), w.ledger.frontier())
		}
		// Other replicas use this answer to find the commit by counting logs of one term.
		if m.Last > durable.state.History.LastTerm(durable.tail()) {
			w.fail(CheckAnswer, "%v: the durable log ends at %d, its history is %v", *env, durable.tail(), durable.state.History)
		}
	case replication.Fetched:
		h.checkFetched(env, &m)
	case replication.Trimmed:
		if m.First > max(1, durable.state.First) {
			w.fail(CheckDurable, "%v: durable is first %d", *env, durable.state.First)
		}
	case replication.Fetch:
		if s := w.session(env.Claim); s != nil {
			if s.reads.term == m.Term && m.To < s.reads.id {
				w.covered(pathRecoveredPieces)
			}
			s.reads = point{m.Term, m.To}
		}
		if env.Claim.IsZero() && h.room.low && m.From < m.To { // a single entry, whose chain is unknown, is allowed
			w.fail(CheckSpace, "%v: its disk is nearly full", *env)
		}
	case replication.Append:
		h.checkAppend(env, &m)
	case replication.Prepare:
		if s := w.session(env.Claim); s != nil && s.phase == replication.Serving && m.Term > s.served {
			w.covered(pathRise)
		}
	case replication.Release:
		w.leases.ended(env, m.Term)
	case replication.Begin:
		w.ledger.holdsTerm(m.Term, env.Claim)
		w.reigns.sent(env, m)
		if by := w.ledger.promises[m.Term]; !w.configOf(env.Config).Majority(func(n replication.NodeID) bool { return by[w.host(n).index] }) {
			w.fail(CheckPromise, "%v begins with the promises of hosts %v", *env, by)
		}
		if s := w.session(env.Claim); s != nil {
			s.start = m.History[len(m.History)-1].Start
		}
		if m.Base.ID > w.ledger.frontier() || m.Base.Chain != w.ledger.chain(m.Base.ID) {
			w.fail(CheckAnswer, "%v begins after what is not the committed log, known up to %d", *env, w.ledger.frontier())
		}
	}
}

// checkPromise checks that a promise, and the log that it describes, are durable before the answer.
func (h *host) checkPromise(claim replication.ClaimID, m *replication.Promise) {
	w, d := h.world, &h.disk.durable
	if d.state.Promised != m.Term || d.state.Claim != claim {
		w.fail(CheckPromise, "%v answers %v to %v; durable is %d to %v", h.id, *m, claim, d.state.Promised, d.state.Claim)
		return
	}
	if p, at, ok := d.position(m.Tail.ID); m.Tail.ID != d.tail() || !ok || p.Chain != m.Tail.Chain || at != m.TailAt {
		w.fail(CheckDurable, "%v answers %v; durable is %v of time %d", h.id, *m, p, at)
	}
	// The base may come from a trim that is not durable yet.
	if base := h.disk.visible.state.Base; m.Base.ID > base.ID || m.Base.Chain != w.ledger.chain(m.Base.ID) {
		w.fail(CheckAnswer, "%v answers %v; its base is %v", h.id, *m, base)
	}
}

// checkFetched checks that the entries in an answer are in the log, and that the entries which the answer denies are
// not. It also checks that a request without a term gets only committed entries.
func (h *host) checkFetched(env *replication.Envelope, m *replication.Fetched) {
	w, now := h.world, &h.disk.visible
	switch m.Answer {
	case replication.Have:
		for i := range m.Entries {
			e := &m.Entries[i]
			if have := now.entry(e.ID); e.ID >= now.low && (have == nil || have.Chain != e.Chain) {
				w.fail(CheckAnswer, "%v gives %v, which differs from its log", *env, *e)
			}
			if _, _, ok := w.ledger.proposalOf(e); !ok || e.Check() != nil {
				w.fail(CheckOrigin, "%v gives changed bytes of %v", *env, *e)
			}
			if env.Claim.IsZero() && (e.ID > w.ledger.frontier() || e.Chain != w.ledger.chain(e.ID)) {
				w.fail(CheckAnswer, "%v gives %v to a replica; committed is %d", *env, *e, w.ledger.frontier())
			}
		}
	case replication.HaveNot:
		for id := max(m.From, now.state.First); id <= m.To && id <= now.tail(); id++ {
			if now.missing(id) {
				w.fail(CheckAnswer, "%v denies %d, which is in a gap", *env, id)
				return
			}
		}
		if m.To >= now.state.First && now.entry(m.To) != nil {
			w.fail(CheckAnswer, "%v denies %d, which is stored", *env, m.To)
		}
	}
}

// checkAppend checks that groups are not split, that the commit is right, and that a term has one writer.
func (h *host) checkAppend(env *replication.Envelope, m *replication.Append) {
	w := h.world
	w.ledger.holdsTerm(m.Term, env.Claim)
	w.ledger.learn(m.Commit, m.Term, env.Claim.String())
	if n := len(m.Entries); n > 0 && !m.Entries[n-1].GroupEnd {
		w.fail(CheckGroup, "%v ends in the middle of a group", *env)
	}
	if m.Jump && m.Prev.ID > w.ledger.frontier() {
		w.fail(CheckBackfill, "%v jumps beyond what is committed, %d", *env, w.ledger.frontier())
	}
	for i := range m.Entries {
		w.ledger.checkEntry(&m.Entries[i], env.From)
	}
	if s, n := w.session(env.Claim), len(m.Entries); s != nil && n > 0 {
		sent := &s.sent[w.host(env.To).index]
		if m.Entries[0].ID <= *sent {
			w.covered(pathResent)
		}
		*sent = max(*sent, m.Entries[n-1].ID)
		s.checkSpared(env, m)
		s.countPutBack(env, m)
	}
}

// countDelivered counts the kinds of answers.
func (w *world) countDelivered(m replication.Message) {
	switch m := m.(type) {
	case replication.Probe:
		if !m.Ticket.IsZero() {
			w.covered(pathInLine)
		}
		if m.Leaving {
			w.covered(pathLeftLine)
		}
	case replication.Status:
		if m.Remaining == 0 && !m.Line.Next.IsZero() {
			w.covered(pathTurnOffered)
		}
	case replication.Refused:
		switch m.Reason {
		case replication.RefusedTerm:
			w.covered(pathRefusedTerm)
		case replication.RefusedLease:
			w.covered(pathRefusedLease)
		}
	case replication.Fetched:
		switch m.Answer {
		case replication.Have:
			w.covered(pathHave)
		case replication.HaveNot:
			w.covered(pathHaveNot)
		case replication.CannotTell:
			w.covered(pathCannotTell)
		}
	case replication.Append:
		if m.Jump {
			w.covered(pathJump)
		}
		if len(m.Entries) == 0 {
			w.covered(pathHeartbeat)
		}
	case replication.Appended:
		if m.Hole {
			w.covered(pathHole)
		}
	}
}

// countPutBack counts entries of earlier terms that a claim sends.
func (s *session) countPutBack(env *replication.Envelope, m *replication.Append) {
	w := s.world
	if m.Entries[0].ID >= s.start {
		return
	}
	w.covered(pathPutBack)
	last := &s.putBack[w.host(env.To).index]
	if last.term == m.Term && last.id < m.Entries[0].ID {
		w.covered(pathPutBackPieces)
	}
	*last = point{m.Term, m.Entries[len(m.Entries)-1].ID}
}
