package sim

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// session is a claim, the writer that it may become, and their owner: a client connected to one
// host.
type session struct {
	world    *world
	index    int // in world.sessions
	host     *host
	claim    replication.ClaimID
	program  *program // nil if it has no token
	attempt  replication.Attempt
	listing  *replication.Listing
	writer   *replication.Writer // nil when it has ended
	timer    timer
	phase    replication.Phase
	term     replication.Term
	served   replication.Term              // the last term at which it began to serve
	open     []int                         // proposals without an answer
	claimBy  instant                       // when its owner stops waiting for the claim
	quiet    bool                          // only its owner renews the lease
	sent     [maxHosts]replication.EntryID // the highest entry sent to each host
	reports  [maxHosts]diskReport          // what each replica said about its disk
	start    replication.EntryID           // first entry of its term, from the last Begin
	reads    point                         // the lowest entry of a recovered tail that it asked for, and the term
	putBack  [maxHosts]point               // the last entry put back to each host, and the term
	half     replication.NodeID            // if not 0, its Prepares reach only this member
	tight    bool                          // a proposal was refused for lack of space
	foretold replication.Term              // the term that its client expects for the next entry
	closed   bool                          // its owner does not use the lease any more
	trusted  instant                       // the latest time until which it trusted its lease
	trustOf  replication.Term              // the term of that lease
	out      replication.Output
}

// open makes a session on h that claims the stream.
func (w *world) open(h *host, mode replication.ClaimMode, lease, patience time.Duration) *session {
	return w.openAttempt(h, mode, lease, patience, replication.Attempt{})
}

func (w *world) openAttempt(
	h *host, mode replication.ClaimMode, lease, patience time.Duration, attempt replication.Attempt,
) *session {
	s := w.openClaim(h, replication.WriterConfig{
		Holder: replication.ClientHolder("sim", attempt), Mode: mode, Lease: lease,
		Quiet: w.healing == nil && w.chance(w.weights.quiet),
	})
	s.claimBy = w.now + instant(patience)
	return s
}

// openClaim makes a session on h. cfg has what the client chooses, and openClaim adds the rest.
func (w *world) openClaim(h *host, cfg replication.WriterConfig) *session {
	w.nonce++
	s := &session{quiet: cfg.Quiet, world: w, index: len(w.sessions), host: h,
		claim: replication.ClaimID{Node: h.id, Nonce: w.nonce}, attempt: cfg.Holder.Attempt()}
	w.sessions = append(w.sessions, s)
	h.sessions = append(h.sessions, s)
	if w.trace.on {
		w.tracef("claim %v begins, %v, lease %v, attempt %d of program %d", s.claim, cfg.Mode, cfg.Lease,
			s.attempt.Number, s.attempt.Program[0])
	}
	w.covered(pathClaim)
	cfg.Self, cfg.Stream, cfg.Config, cfg.Claim = h.id, stream, h.known, s.claim
	cfg.Turn, cfg.Limits = uint8(w.nonce), w.weights.limits
	s.listing = listingOf(s.claim, s.attempt)
	cfg.Listing = s.listing
	s.writer = replication.NewWriter(cfg)
	s.writer.SetPace(w.pace())
	s.phase = s.writer.Phase()
	s.step(replication.Tick{})
	return s
}

// session returns the session that has made claim c.
func (w *world) session(c replication.ClaimID) *session {
	if h := w.host(c.Node); h != nil {
		return h.session(c)
	}
	return nil
}

// alive reports whether the session's owner can still use it.
func (s *session) alive() bool { return s.writer != nil }

// serving reports whether the session can propose.
func (s *session) serving() bool { return s.alive() && s.phase == replication.Serving }

// The method lost ends a session. If its host has crashed, the outcome of its proposals stays unknown.
func (s *session) lost() {
	s.writer = nil
	s.timer.armed = false
}

// step steps the writer and does what it asks for.
func (s *session) step(in replication.Input) {
	w, h := s.world, s.host
	s.out.Reset()
	s.writer.SetWall(h.wall())
	s.writer.Step(h.now(), in, &s.out)
	w.step++
	if len(s.out.Writes)+len(s.out.Reads) > 0 {
		w.fail(CheckOrigin, "the writer of %v asks for disk operations", s.claim)
	}
	s.look()
	for _, r := range s.out.Replies {
		s.reply(r)
	}
	h.perform(&s.out)
	if s.writer != nil {
		_, ticked := in.(replication.Tick)
		s.settle(ticked)
	}
	if s.writer != nil {
		s.arm()
	}
	if s.serving() && s.risen() { // the client expects a term that is wrong now
		s.propose(s.world.group(), 0)
	}
}

func (s *session) arm() { s.host.armTimer(&s.timer, s.writer.Deadline(), uint64(s.index)+1) }

// look checks what the writer says about itself after a step.
func (s *session) look() {
	w := s.world
	phase, term, known := s.writer.Phase(), s.writer.Term(), w.ledger.frontier()
	if w.trace.on && (phase != s.phase || term != s.term) {
		w.tracef("claim %v is %v at term %d, log up to %d", s.claim, phase, term, s.writer.Next()-1)
	}
	if phase == replication.Serving || phase == replication.Releasing {
		w.ledger.learn(s.writer.Commit(), term, s.claim.String())
	}
	if phase == replication.Serving {
		if s.phase != replication.Serving {
			if s.writer.Commit() > known {
				w.covered(pathAdopted)
			}
			s.began(term)
		}
		w.leases.trust(s)
	}
	if phase != s.phase {
		switch phase {
		case replication.Fenced:
			w.covered(pathFenced)
		case replication.Failed:
			w.covered(pathClaimFailed)
			if s.writer.Refusal().Reason == replication.RefusedStale {
				w.covered(pathStale)
			}
		case replication.Closed:
			if s.phase == replication.Releasing {
				w.covered(pathReleased)
			}
		}
	}
	s.phase, s.term = phase, term
}

// began checks a writer that begins to serve at a term: it has every committed entry of earlier
// terms. A later writer may have begun without its knowledge.
func (s *session) began(term replication.Term) {
	w := s.world
	w.covered(pathServing)
	if !s.host.member {
		w.covered(pathWriterAway)
	}
	if w.config.Majority(func(n replication.NodeID) bool { return w.host(n).room.low }) {
		w.covered(pathClaimFull)
	}
	s.served = term
	w.ledger.holdsTerm(term, s.claim)
	if tail, known := s.writer.Next()-1, w.ledger.before(term); tail < known {
		w.fail(CheckLost, "%v serves at term %d with a log up to %d; committed in terms before is %d", s.claim, term, tail, known)
	}
	w.leases.began(s, term)
	w.reigns.began(term)
	s.foretold = s.writer.NextTerm()
}

// propose gives the writer a group.
func (s *session) propose(payloads [][]byte, within time.Duration) {
	w := s.world
	var first replication.EntryID
	if w.healing == nil && w.chance(0.05) {
		first = s.writer.Next() + replication.EntryID(w.rand.IntN(2))
	}
	p := len(w.ledger.proposals)
	q := proposal{payloads: payloads, first: first, at: max(s.writer.TailAt(), s.host.wall())}
	if p%2 == 0 || s.risen() {
		q.term, s.foretold = s.foretold, s.writer.NextTerm()
	}
	deadline := replication.Never
	if within > 0 {
		deadline = s.host.now().Add(within)
		q.deadline = s.host.clock.when(deadline)
	}
	w.ledger.proposals = append(w.ledger.proposals, q)
	s.open = append(s.open, p)
	if w.trace.on {
		w.tracef("%v is asked to append proposal %d of %d", s.claim, p, len(payloads))
	}
	s.step(replication.Propose{
		Ref: uint64(p) + 1, Payloads: payloads, First: first, Term: q.term, Wall: s.host.wall(), Deadline: deadline,
		UseReserve: w.healing == nil && p%16 == 15,
	})
}

// risen reports whether the next entry gets another term than the client expects.
func (s *session) risen() bool { return s.foretold != s.writer.NextTerm() }

// reply handles the reply to a proposal. There must be exactly one.
func (s *session) reply(r replication.Reply) {
	w := s.world
	if r.Ref == 0 {
		return
	}
	p := int(r.Ref - 1)
	if w.trace.on {
		w.tracef("%v answers proposal %d: %v %d..%d %v", s.claim, p, r.Outcome, r.First, r.Last, r.Why)
	}
	i := slices.Index(s.open, p)
	if i < 0 {
		w.fail(CheckReply, "%v answers proposal %d, which is not open: %+v", s.claim, p, r)
		return
	}
	s.open = slices.Delete(s.open, i, i+1)
	q := &w.ledger.proposals[p]
	q.replied, q.reply = true, r
	w.countReply(r)
	switch r.Outcome {
	case replication.Applied:
		w.ledger.confirm(p)
	case replication.NotApplied:
		if q.written {
			w.fail(CheckNot, "%v answers proposal %d as not applied, but it was sent to a replica", s.claim, p)
		}
		if r.Why == replication.CauseNoSpace {
			s.tight = true
			s.checkNoSpace(p)
		}
	case replication.Unknown:
	default:
		w.fail(CheckReply, "%v answers proposal %d with %v", s.claim, p, r.Outcome)
	}
}

// settle checks what must hold between steps, and removes a session that has ended.
func (s *session) settle(ticked bool) {
	w := s.world
	if ticked {
		for _, p := range s.open {
			if q := &w.ledger.proposals[p]; q.deadline != 0 && w.bandwidth.postponed(q.deadline) < w.now {
				w.fail(CheckReply, "proposal %d has no answer at its deadline, %v", p, time.Duration(q.deadline))
			}
		}
	}
	if limit := w.weights.heldMax(); s.writer.HeldBytes() > limit {
		w.fail(CheckMemory, "%v holds %d bytes of entries, more than %d", s.claim, s.writer.HeldBytes(), limit)
	}
	if s.phase != replication.Fenced && s.phase != replication.Failed && s.phase != replication.Closed {
		return
	}
	if len(s.open) > 0 {
		w.fail(CheckReply, "%v is %v and leaves proposals %v without an answer", s.claim, s.phase, s.open)
	}
	s.lost()
	if i := slices.Index(s.host.sessions, s); i >= 0 {
		s.host.sessions = slices.Delete(s.host.sessions, i, i+1)
	}
}

// close closes the writer. Only a release ends the trust in its lease: an owner that just
// disconnects may have passed the lease's end on to others.
func (s *session) close(release bool) {
	if s.world.trace.on {
		s.world.tracef("%v is closed, release %v", s.claim, release)
	}
	if release {
		s.closed = true
	}
	if release && s.program != nil {
		s.program.giveUp(s.attempt)
	}
	s.step(replication.Close{Release: release})
}

func (w *world) countReply(r replication.Reply) {
	p := pathApplied
	switch {
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseFenced:
		p = pathNotAppliedFenced
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseNoQuorum:
		p = pathNotAppliedNoQuorum
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseClosed:
		p = pathNotAppliedClosed
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseFull:
		p = pathNotAppliedFull
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseNoSpace:
		p = pathNotAppliedNoSpace
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseMoved:
		p = pathNotAppliedMoved
	case r.Outcome == replication.NotApplied && r.Why == replication.CauseRisen:
		p = pathNotAppliedRisen
	case r.Outcome == replication.Unknown && r.Why == replication.CauseFenced:
		p = pathUnknownFenced
	case r.Outcome == replication.Unknown && r.Why == replication.CauseClosed:
		p = pathUnknownClosed
	case r.Outcome == replication.Unknown && r.Why == replication.CauseTimeout:
		p = pathUnknownTimeout
	}
	w.covered(p)
}
