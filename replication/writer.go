package replication

import (
	"time"
)

// ClaimMode says what a claim does when another writer holds the stream.
type ClaimMode uint8

const (
	ClaimWait   ClaimMode = iota // leave the writer alone, and wait in line until its lease ends
	ClaimNoWait                  // fail at once
	ClaimForce                   // fence it at once, then wait until its lease expires
)

func (m ClaimMode) String() string { return [...]string{"wait", "nowait", "force"}[m] }

// Phase is the state of a writer.
type Phase uint8

const (
	Claiming Phase = iota
	Serving        // the claim is complete, and the writer takes appends
	Fenced         // another claim has a greater term at a majority, or succeeds this one; final
	// Failed is a final phase, which has four possible causes. A ClaimNoWait claim has found the stream held, or it
	// has found no majority. Or the claim's attempt is stale, or round trips take longer than the lease.
	Failed
	Releasing // it takes no more appends and gives its lease back
	Closed    // released, or closed by its owner; final
)

func (p Phase) String() string {
	return [...]string{"claiming", "serving", "fenced", "failed", "releasing", "closed"}[p]
}

// WriterConfig holds the settings of a claim.
type WriterConfig struct {
	Self   NodeID
	Stream StreamID
	Config Configuration
	Claim  ClaimID // never used before: its nonce is random
	Holder Holder  // describes the claimant
	Mode   ClaimMode
	Lease  time.Duration
	Ticket Ticket // the ticket of an earlier claim whose wait this claim continues; may be zero
	// A Quiet writer sends no heartbeats of its own: only appends and Renew keep its lease.
	Quiet bool
	// Turn selects one of a few points in the heartbeat period. Writers with the same Turn send their heartbeats
	// together. So thousands of idle leases neither wake the nodes one at a time, nor delay appends by all sending at
	// once.
	Turn   uint8
	Limits Limits
	// Listing describes the claim for the list of the stream's writers (see Reign). If it is nil, the claim is not
	// listed.
	Listing *Listing
}

// Limits bound a writer's memory and messages, in bytes. Zero takes the default.
type Limits struct {
	Window int // entries appended and not yet committed; more are refused
	Keep   int // committed entries kept for replicas that are behind
	Peer   int // entries sent to one replica and not yet acknowledged by it
	Batch  int // entries in one Append, unless one group is larger
}

func (l Limits) withDefaults() Limits {
	set := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	set(&l.Window, 64<<20)
	set(&l.Keep, 32<<20)
	set(&l.Peer, 32<<20)
	set(&l.Batch, 1<<20)
	return l
}

// Writer is one claim of a stream, from its first probe to its last append. It runs on the node
// that the claimant is connected to. That node need not hold a replica. A Writer owns the
// uncommitted end of the log:
//
//   - its term has no other writer: a majority promised the term to this claim (I1)
//   - entries keep the term they were written in (I2)
//   - it commits only what a majority holds durably in logs of its own term (I5)
//   - every Propose gets one answer, and the answer is true (I9)
//
// A claim runs in rounds: probe, prepare, choose, recover, begin. A round that fails is followed by another with a
// greater term. A serving writer also runs a round when the members change, or when a minority of the replicas has
// promised a greater term to a claim that died. It keeps its log in such a round (see rise).
//
// A Writer does the work of both a candidate and a leader in Raft. Unlike a Raft leader, it has no log on disk, so it
// first has to read the uncommitted tail from the replicas. In return, the writer can run wherever its client
// connects, and an append takes one round trip from there to a majority.
type Writer struct {
	// cfg is fixed, except that adoptConfig replaces Config between rounds, and Quieten sets Quiet.
	cfg WriterConfig
	// phase only moves forward: from Claiming to Serving to Releasing, and from any of these to a final phase.
	phase Phase
	round round
	turn  turn
	pace  Pace
	// peers has one element for each of cfg.Config.Nodes(), in that order.
	peers []peer
	// The field newer is the newest configuration that Configure has brought. If its number is above that of
	// cfg.Config, the next round adopts it. So the members never change within a term.
	newer Configuration

	// term is the term that the writer last asked for. Another claim may have won it, so the writer sends Begin and
	// Append only while the term is opened (I1). wonTerm is the last term that the writer has opened, or 0.
	//
	// Invariant: neither falls, and wonTerm <= term.
	term    Term
	wonTerm Term
	// history is the history of the writer's log. Its last segment belongs to wonTerm, and new entries belong to that
	// segment, even while the writer asks for a higher term (I2).
	history History
	// The field reigns is the list of reigns that belongs to the history. The field wall is the time of day that
	// SetWall last gave.
	reigns Reigns
	wall   int64
	// window holds the end of the log.
	//
	// Invariant: while the term is opened or the writer serves, window.base.ID <= commit <= window.tail(). So every
	// uncommitted entry is in memory, and a replica jumps only over committed ones (I3).
	window window
	// The field start is the first entry of wonTerm, and startAt is when that term was opened. Acknowledgements do not
	// raise commit until a majority holds all entries below start (I5).
	start   EntryID
	startAt Time
	// commit is the highest entry that is known to be committed, from promises or from acknowledgements.
	//
	// Invariant: commit never falls, except when a claim that does not serve yet hears of a recovery (adoptConfig).
	commit EntryID
	// base is the highest base that a promise has shown. Begin passes it on, since history may not cover it.
	base mark
	// The field first is the lowest entry kept, as far as the writer has heard of trims. Each Append passes it on.
	//
	// Invariant: first > base.ID, and all entries below first are committed (I5).
	first EntryID

	// committedAt is when commit last rose, the claim began to serve, or a proposal last found no other proposal in
	// flight.
	committedAt Time
	// movedAt is when entries last moved without a commit: see underway.go.
	movedAt Time
	// storingAt is when a majority last renewed the lease while entries were waiting for slow, but not yet hung,
	// disks. The writer keeps accepting appends in that state. Refusing them would send the owner to another node,
	// and the new claim would need even more syncs (testdata/append/slow_disks).
	storingAt Time
	// hasRisen says that the writer has begun to outbid another claim before: see riseLater.
	hasRisen bool
	// commitDelay is how long a commit waits for the next append to carry it. It waits only if piggyback is set, which
	// says that the last append came in time to carry the commit before it. See notice.go.
	commitDelay time.Duration
	piggyback   bool
	// lastAt is the AppendedAt of the tail. No new entry gets an earlier time, whatever the wall clock says.
	lastAt int64
	// validUntil is when the writer stops relying on its lease. That is three quarters of a lease after the latest
	// peer.leaseFrom that a majority has reached. A rise does not reset it.
	//
	// Invariant: validUntil never falls. While the writer serves, no other program completes a claim before then (I8).
	validUntil Time
	// A Quiet writer renews its lease only at its owner's request, such as an append or a Renew. askedAt is the time of
	// the oldest request that still waits for a majority to renew the lease. It is Never if none waits.
	askedAt Time
	// period counts how often the lease has lapsed and become valid again.
	period uint64
	// deaf is the result of isDeaf at the last Tick.
	deaf bool
	// queue holds the uncommitted proposals in log order, including those that were answered Unknown at their deadline.
	queue queue
	// maxSent is the highest entry that was ever sent to a replica.
	//
	// Invariant: maxSent never falls. So a proposal above it is in no log, and may be answered NotApplied (I9).
	maxSent EntryID
	// The field expired is a term up to which all leases have ended: no writer relies on them any more. Each Prepare
	// is preceded by a Release of that term.
	expired Term
	// refusal says why the claim does not succeed, or which claim has fenced the writer. A successful round clears it.
	refusal Refused
	// The field shared holds the entries that were last sent in this Tick. Replicas that need the same entries get
	// this slice, so it is never changed in place.
	shared []Entry
	// dirty says that the next Tick may have something to send, and makes that Tick due at once.
	dirty bool
	// closeBy is when a releasing writer stops waiting for answers. It is Never until the release begins.
	closeBy Time
	// gaveBack says that a releasing writer has sent a Release of its lease. It is never reset.
	gaveBack bool
}

// NewWriter returns a claim. It starts with its first Tick.
func NewWriter(cfg WriterConfig) *Writer {
	cfg.Limits = cfg.Limits.withDefaults()
	w := &Writer{cfg: cfg, dirty: true, first: 1, queue: queue{due: Never}, closeBy: Never, askedAt: Never, commitDelay: commitDelayMin}
	w.turn.ticket = cfg.Ticket
	for _, n := range cfg.Config.Nodes() {
		w.peers = append(w.peers, peer{node: n})
	}
	return w
}

// ID identifies the claim.
func (w *Writer) ID() ClaimID { return w.cfg.Claim }

// Phase is the present state of the writer.
func (w *Writer) Phase() Phase { return w.phase }

// Term is the term in force, or the term that the claim is trying to get. Clients are told WonTerm.
func (w *Writer) Term() Term { return w.term }

// Next is the id of the next proposed entry.
func (w *Writer) Next() EntryID { return w.window.tail() + 1 }

// NextTerm is the term of the next entry. While the writer rises it is less than Term.
func (w *Writer) NextTerm() Term { return w.history.TermAt(w.Next()) }

// TailAt is the AppendedAt of the last entry.
func (w *Writer) TailAt() int64 { return w.lastAt }

// Commit is the highest entry known to be durable at a majority.
func (w *Writer) Commit() EntryID { return w.commit }

// First is the lowest entry that the stream keeps, as far as the writer has heard of trims.
func (w *Writer) First() EntryID { return w.first }

// ValidUntil returns the end of the read lease. Until then no other claim can complete, provided that the clock rates
// of the nodes differ by less than a quarter. It returns 0 as soon as the writer begins to give its lease back (I8).
func (w *Writer) ValidUntil() Time {
	if w.phase != Serving {
		return 0
	}
	return w.validUntil
}

// mayHaveSuccessor reports whether another claim may have got the stream without force. Unlike ValidUntil, it is false
// while a releasing writer still needs a term to give back.
func (w *Writer) mayHaveSuccessor(now Time) bool { return now >= w.validUntil || w.gaveBack }

// LapsedAt returns when the lease expired, in any phase. It returns 0 if the lease has not expired.
func (w *Writer) LapsedAt(now Time) Time {
	if now <= w.validUntil {
		return 0
	}
	return w.validUntil
}

// RenewalDue is the time from which the writer has been waiting, or will wait, for a majority to renew its lease. It
// is Never for a Quiet writer whose owner has not asked for a renewal.
func (w *Writer) RenewalDue() Time {
	if w.cfg.Quiet {
		return w.askedAt
	}
	return w.validUntil.Add(-w.cfg.Lease/4*3) + w.beat()
}

// UnanimousUntil is like ValidUntil, for the lease that every member has granted; 0 if there is none.
func (w *Writer) UnanimousUntil() Time {
	from := Never
	for i := range w.peers {
		if !w.peers[i].following {
			return 0
		}
		from = min(from, w.peers[i].leaseFrom)
	}
	return min(w.ValidUntil(), from.Add(w.cfg.Lease/4*3))
}

// Period numbers the periods in which the lease was valid without interruption. Between two periods, another node may
// have acted on the assumption that the stream has no writer.
func (w *Writer) Period() uint64 { return w.period }

// Refusal says why the claim does not succeed, or which claim fenced it. A Reason of 0 means
// that no replica refused anything: a majority does not answer.
func (w *Writer) Refusal() Refused { return w.refusal }

// HeldBytes is the memory that the writer uses for entries.
func (w *Writer) HeldBytes() int { return w.window.bytes(w.window.base.ID) }

// KeptBytes is the part of HeldBytes that is committed and kept for replicas that are behind.
func (w *Writer) KeptBytes() int { return w.window.between(w.window.base.ID, w.commit) }

// Step takes one input. It puts a proposal into the log at once, but sends it with the next
// Tick, so that many proposals share a message.
func (w *Writer) Step(now Time, in Input, out *Output) {
	switch in := in.(type) {
	case Propose:
		w.propose(now, in, out)
	case Received:
		w.receive(now, in.Envelope, out)
	case Tick:
		w.tick(now, out)
	case TrimTo:
		w.trimTo(in.First)
		w.heartbeatUnlessQuiet()
	case Renew:
		w.ownerAsked(now)
		w.heartbeatNow()
	case Awaited:
		w.awaited(in.By)
	case Quieten:
		w.quieten()
	case Evict:
		if w.phase == Serving {
			w.forget(in.Keep)
		}
	case Configure:
		w.fenceIfRecovered(now, in.Config, out)
		w.configure(now, in.Config)
	case Close:
		w.beginClose(now, in, out)
	default:
		violated("I0", "input that is not for a writer")
	}
}

// Deadline is when the writer needs its next Tick.
func (w *Writer) Deadline() Time {
	switch {
	case w.final():
		return Never
	case w.dirty:
		return 0
	}
	d := min(w.queue.due, w.round.at, w.closeBy)
	for i := range w.peers {
		d = min(d, w.peerDue(&w.peers[i]))
	}
	return d
}

func (w *Writer) final() bool { return w.phase == Fenced || w.phase == Failed || w.phase == Closed }

// heartbeatNow makes the next Tick send a heartbeat to every replica.
func (w *Writer) heartbeatNow() {
	w.dirty = true
	for i := range w.peers {
		w.peers[i].heartbeatAt = 0
	}
}

// heartbeatUnlessQuiet sends heartbeats for news that the owner has not caused. Every Append renews the lease, so a
// Quiet writer sends none, and the news waits for its next Append (testdata/lease/quiet_trim).
func (w *Writer) heartbeatUnlessQuiet() {
	if !w.cfg.Quiet {
		w.heartbeatNow()
	}
}

// quieten cancels the heartbeats that would only renew the lease.
func (w *Writer) quieten() {
	w.cfg.Quiet = true
	for i := range w.peers {
		if p := &w.peers[i]; w.phase == Serving && p.following && !p.silent {
			p.heartbeatAt = Never
		}
	}
}

func (w *Writer) tick(now Time, out *Output) {
	if w.final() {
		return
	}
	w.dirty = false
	if now >= w.queue.due {
		w.queue.expire(now, w.movedAt, out)
	}
	if now >= w.closeBy {
		w.close(out)
		return
	}
	if now >= w.round.at {
		w.continueRound(now, out)
	}
	w.shared, w.deaf = nil, w.isDeaf(now)
	for i := range w.peers {
		w.serve(now, &w.peers[i], out)
	}
}

func (w *Writer) receive(now Time, env Envelope, out *Output) {
	p := w.peer(env.From)
	if w.final() || p == nil {
		return
	}
	switch m := env.Msg.(type) {
	case Status:
		w.heard(now, p)
		w.heardStoring(now, p, m)
		if w.phase == Claiming {
			w.probed(now, p, m, out)
		} else if w.showsSuccessor(now, p, m) {
			w.noteSuccessor(p, m)
			w.fence(out)
		}
	case Promise:
		w.promised(now, p, m, out)
	case Refused:
		w.refused(now, p, m, out)
	case Fetched:
		w.recovered(now, p, m, out)
	case Underway:
		w.underway(now, p, out)
	case Appended:
		w.appended(now, p, m, out)
	case Released:
		w.released(p, m, out)
	case Trimmed:
		if env.Config >= w.cfg.Config.Recovered { // an older trim may name ids that were reused after a recovery
			w.trimTo(m.First)
		}
	}
}

// majority reports whether the replicas that satisfy the predicate can decide for the stream.
func (w *Writer) majority(is func(*peer) bool) bool {
	return w.cfg.Config.Majority(func(n NodeID) bool { return is(w.peer(n)) })
}

func (w *Writer) peer(n NodeID) *peer {
	for i := range w.peers {
		if w.peers[i].node == n {
			return &w.peers[i]
		}
	}
	return nil
}

// send sends m to p.
func (w *Writer) send(p *peer, m Message, out *Output) {
	out.Sends = append(out.Sends, Envelope{
		Stream: w.cfg.Stream, Config: w.cfg.Config.Number, From: w.cfg.Self, To: p.node, Claim: w.cfg.Claim, Msg: m,
	})
}

// fence ends the writer because a majority has promised a greater term to another claim.
// Entries that were never sent are surely not applied. The outcome of the others is unknown
// until the next claim.
func (w *Writer) fence(out *Output) {
	w.phase = Fenced
	w.queue.failAll(w.maxSent, CauseFenced, out)
}

// fenceIfRecovered ends a writer that hears of a recovery while it has no lease. The lost members may have served
// another claim since, which no survivor knows of. If this writer rose, the stream could have two leaders
// (testdata/members/writer_after_loss).
func (w *Writer) fenceIfRecovered(now Time, c Configuration, out *Output) {
	if w.phase == Serving && now >= w.validUntil && c.Recovered > max(w.cfg.Config.Recovered, w.newer.Recovered) {
		w.refusal = Refused{Reason: RefusedConfig}
		w.fence(out)
	}
}

// close ends the writer when no other claim has fenced it.
func (w *Writer) close(out *Output) {
	w.phase = Closed
	w.queue.failAll(w.maxSent, CauseClosed, out)
}

// beginClose starts to end the writer. It gives the lease back only when nothing is in flight,
// because the next writer may then start at once.
func (w *Writer) beginClose(now Time, in Close, out *Output) {
	switch {
	case w.final():
	case !in.Release || w.phase == Claiming:
		w.sendDelayedNotices(now, out)
		w.withdraw(in.Release, out)
		w.close(out)
	case w.phase == Serving:
		w.phase = Releasing
		w.closeBy = now.Add(w.pace.Stretch(releaseTimeout))
		w.ownerAsked(now)
		w.dirty = true
	}
}

// released handles a replica's answer to a Release. It counts the replicas that have ended the lease, or that have
// answered with a later term.
func (w *Writer) released(p *peer, m Released, out *Output) {
	if w.phase != Releasing || m.Term != w.term {
		return
	}
	p.released = true
	if w.majority(func(p *peer) bool { return p.released }) {
		w.close(out)
	}
}
