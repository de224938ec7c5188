package replication

import (
	"slices"
	"time"
)

// Replica is one node's copy of a stream. It owns what the node's disk holds for the stream,
// and keeps every promise that the node made about it:
//
//   - the promise, in state: the replica obeys no message of a smaller term, or of the same
//     term from another claim (I1)
//   - the log, first..tail with gaps: only the writer of the promised term changes it, only at
//     its end, and only in whole groups (I3, I7)
//   - commit: what it knows to be durable at a majority; never truncated (I5)
//   - the lease: no other claim gets its promise answered before every lease that this replica
//     granted has expired (I8)
//
// A Replica is passive, like an acceptor in Paxos. It never starts a claim, and only answers the Writer that has its
// promise. A typical append takes two steps. The owner passes in an Append, and the Replica asks for a Write. When
// the owner reports that write as Synced, the Replica sends Appended to the writer. Between the two steps the write
// is in pending, and nothing that depends on it is acknowledged.
//
// A Replica acts on its own only to repair its log: it fills gaps (gap.go), and finds the commit when no writer is
// heard (measure.go). One goroutine owns a Replica and calls all its methods.
type Replica struct {
	self   NodeID
	stream StreamID
	config Configuration // the newest known configuration; state.Config is that of the promised term

	state       State    // the state as last written, which may not be durable yet
	tail        Position // end of the log as written; entries above flush are not durable yet
	tailAt      int64    // AppendedAt of the entry at tail
	flush       EntryID  // end of the log as far as it is durable
	heardCommit EntryID  // the highest commit heard of; may be above flush
	commit      EntryID  // min(heardCommit, flush); never falls

	lastSeq uint64    // Seq of the last write
	synced  uint64    // every write up to this one is durable
	pending []pending // writes not yet synced, ascending

	leaseEnd  Time // until when the holder of state.Promised may rely on its lease
	granted   Term // an upper bound on the terms for which a lease was granted
	holdOff   Time // until when a claim under way is protected from claims without force
	contested bool // another claim has asked for the same term
	answerAt  Time // answerAt is when all leases of earlier terms have expired. No Prepare is answered before then
	awaited   Term // the last of those earlier terms

	restarted bool // the replica has granted no lease since it was restored

	promisedSeq uint64    // the write that a Promise waits for: the promise itself, or a later Summary
	openPrepare *Envelope // the Prepare that is not yet answered
	saved       EntryID   // the commit as last written
	unsaved     int       // bytes of entries written since the commit was last written
	saveAt      Time      // when to write the commit if no other write carries it
	heardAt     Time      // when the writer was last heard from; a restart counts as hearing from it
	tight       bool      // see Space
	low         bool      // the disk is nearly full
	blocked     bool      // see Space
	unread      bool      // see Readers
	marks       marks
	lastRef     uint64
	fetches     []fetchServed
	trim        trimming
	backfill    backfill
	measure     measure
	forgetting  forgetting
	line        line
	pace        Pace
}

// A value of type pending is a write on its way to the disk.
type pending struct {
	seq   uint64
	flush EntryID  // the end of the log when this write is durable
	cause Envelope // the message that made the write; Begin and Append are answered when it is durable
}

const (
	// claimHoldOff is how long a fresh promise keeps away other claims that use no force.
	claimHoldOff = 500 * time.Millisecond
	// saveCommitAfter is how long a commit may stay unwritten.
	saveCommitAfter = time.Second
	// CommitLag is how many bytes of entries may be written before the commit is written again. The stored commit may
	// be behind by this much. So if all members restart, the next claim may have to read this many bytes of committed
	// entries, in addition to the uncommitted ones.
	CommitLag = 4 << 10
)

// NewReplica returns a replica, made at time now, of a stream that has no durable state on this
// node yet.
func NewReplica(self NodeID, stream StreamID, config Configuration, now Time) *Replica {
	return &Replica{
		self:    self,
		stream:  stream,
		config:  config,
		state:   State{Config: config, First: 1},
		saveAt:  Never,
		heardAt: now,
	}
}

// RestoreReplica returns the replica that storage holds, after a restart at time now. Leases
// granted before the restart may still run, and the node does not know when they began. So the
// replica waits for their full length (I8).
func RestoreReplica(self NodeID, stream StreamID, l Loaded, now Time) *Replica {
	r := &Replica{
		self:   self,
		stream: stream,
		config: l.State.Config,
		state:  l.State,
		commit: l.Commit,
		saved:  l.Commit,
		saveAt: Never,
	}
	r.tail, r.tailAt = endOfLog(l)
	r.flush = r.tail.ID
	must(r.state.First >= 1 && r.commit <= r.flush && r.commit+1 >= r.state.First,
		"I5", "stream %d restored with first %d, commit %d, flush %d", stream, r.state.First, r.commit, r.flush)
	r.assertHistory()
	r.heardCommit = r.commit
	if !r.begun() { // otherwise the leases of earlier terms are over: see begin
		r.answerAt = now.Add(r.state.Wait)
	}
	r.awaited, r.granted = max(r.state.Promised, 1)-1, r.state.Promised
	switch {
	case r.state.Released || r.state.Claim.IsZero():
	case r.begun():
		r.leaseEnd = now.Add(r.state.Lease)
	default: // the claim may begin any moment
		r.holdOthersOff(now)
	}
	r.restarted = true
	// The last entries may have arrived a moment before the restart, and reads rely on the writer being the first to
	// learn of their commit (AheadFor, testdata/commit/quick_restart). So the replica behaves as if it had just heard
	// from the writer. The system stream and a released stream need no such wait, so their replicas may ask the other
	// members at once.
	r.heardAt = now
	if stream == SystemStream || r.state.Released && r.begun() {
		r.heardAt -= Time(measureAfter)
	}
	return r
}

// endOfLog is the end of a stored log: its last entry, or the high end of a gap that has no entry after it, or the
// log's base.
func endOfLog(l Loaded) (Position, int64) {
	end, at := l.State.Base, l.State.BaseAt
	if n := len(l.State.Gaps); n > 0 && l.State.Gaps[n-1].Hi > end.ID {
		g := l.State.Gaps[n-1]
		end, at = Position{ID: g.Hi, Chain: g.HiChain}, g.HiAt
	}
	if l.Tail != nil && l.Tail.ID > end.ID {
		end, at = l.Tail.Position(), l.Tail.AppendedAt
	}
	return end, at
}

// End is the position at which a stored log ends.
func (l Loaded) End() Position {
	end, _ := endOfLog(l)
	return end
}

// assertHistory asserts that the history covers every entry kept, or begins within the log.
func (r *Replica) assertHistory() {
	h := r.state.History
	must(h.check() == nil && h.Forgotten(r.state.First) <= r.tail.ID, "I2", "stream %d: history %v of a log from %d on", r.stream, h, r.state.First)
}

// Commit is the highest entry known to be durable both at a majority and here.
func (r *Replica) Commit() EntryID { return r.commit }

// Flush is the highest entry durable here.
func (r *Replica) Flush() EntryID { return r.flush }

// Tail is the end of the log as written, synced or not.
func (r *Replica) Tail() Position { return r.tail }

// TailAt is the AppendedAt of the entry at Tail.
func (r *Replica) TailAt() int64 { return r.tailAt }

// First is the lowest entry kept.
func (r *Replica) First() EntryID { return r.state.First }

// State is the replica's state as last written. The caller must not change it.
func (r *Replica) State() State { return r.state }

// Step takes one input.
func (r *Replica) Step(now Time, in Input, out *Output) {
	switch in := in.(type) {
	case Received:
		r.receive(now, in.Envelope, out)
	case Synced:
		r.sync(now, in.Seq, out)
	case ReadDone:
		r.readDone(now, in, out)
	case Damaged:
		r.damaged(in.First, in.Last, out)
	case Space:
		r.space(in, out)
	case Readers:
		r.readers(in, out)
	case Configure:
		r.configure(in.Config)
	case Sources:
		r.setSources(in.Nodes)
	case LinkChanged:
		r.measure.endPause()
	case Nearness:
		r.setNearness(in)
	case KeepTerms:
		r.forgetting.keep = in
	case Tick:
	default:
		violated("I0", "input that is not for a replica")
	}
	r.saveCommit(now, out)
	r.continueTrim(now, out)
	r.askForBase(now, out)
	r.answerPrepare(now, out)
	r.callNext(now, out)
	r.continueBackfill(now, out)
	r.continueMeasure(now, out)
}

// Deadline is when the replica next wants a Tick.
func (r *Replica) Deadline() Time {
	d := min(r.saveAt, r.backfillDue(), r.measureDue(), r.trim.baseDue(), r.line.deadline())
	if r.openPrepare != nil && r.synced >= r.promisedSeq {
		d = min(d, r.answerAt)
	}
	return d
}

func (r *Replica) receive(now Time, env Envelope, out *Output) {
	_, fetched := env.Msg.(Fetched)
	_, underway := env.Msg.(Underway)
	switch {
	case underway: // also from a copy that is set aside
	case r.isVoid(env) && !fetched:
		return
	case r.state.Frozen && changesLog(env.Msg):
		return
	case r.blocked && fetched:
		return
	case r.hidesTrimFrom(env):
		return
	case r.miscounts(env):
		r.refuse(now, env, RefusedConfig, out)
		return
	}
	switch m := env.Msg.(type) {
	case Probe:
		r.probe(now, env, m, out)
	case Prepare:
		r.prepare(now, env, m, out)
	case Begin:
		r.begin(now, env, m, out)
	case Append:
		r.append(now, env, m, out)
	case Release:
		r.release(env, m, out)
	case Fetch:
		r.fetch(now, env, m, out)
	case Trim:
		r.trimTo(env, m, out)
	case Fetched:
		r.fetched(now, env, m, out)
	case Underway:
		r.backfill.underway(now, env.From)
	case Refused:
		r.fetchRefused(now, env.From)
	case Status:
		if env.Config == r.config.Number {
			r.forgetting.heard(env.From, m)
		}
		r.measured(now, env, m, out)
	case Summarize:
		r.summarize(env, out)
	case Summary:
		r.trimToBase(mark{m.Base, m.BaseAt}, out)
		r.catchUp(now, env, m, out)
	}
}

// answer sends m to the sender of env.
func (r *Replica) answer(env Envelope, m Message, out *Output) {
	out.Sends = append(out.Sends, Envelope{
		Stream: r.stream, Config: r.state.Config.Number, From: r.self, To: env.From, Claim: env.Claim, Msg: m,
	})
}

// write asks the owner to store w, and remembers what to do once w is synced. The commit is stored with every write
// that changes the state or has no entries. A plain append carries the commit only once every CommitLag bytes,
// because storing it costs the disk as much as a small entry does.
func (r *Replica) write(w Write, cause Envelope, out *Output) {
	r.lastSeq++
	w.Stream, w.Seq = r.stream, r.lastSeq
	for i := range w.Entries {
		r.unsaved += w.Entries[i].Size()
	}
	if w.State != nil || len(w.Entries) == 0 || r.unsaved >= CommitLag {
		r.saved = max(r.saved, r.settled())
		w.Commit, r.saveAt, r.unsaved = r.saved, Never, 0
	}
	out.Writes = append(out.Writes, w)
	if !w.Lazy {
		r.pending = append(r.pending, pending{seq: w.Seq, flush: r.tail.ID, cause: cause})
	}
}

// settled returns the highest entry that this log shows to be committed. Besides the commit, three things prove that
// an entry is committed: it is trimmed, it ends a gap, or a shortened history begins with it. They count even while
// the write that records them is not durable yet.
func (r *Replica) settled() EntryID {
	id := max(r.commit, r.state.Base.ID, r.state.History.Forgotten(r.state.First))
	if n := len(r.state.Gaps); n > 0 {
		id = max(id, r.state.Gaps[n-1].Hi)
	}
	return id
}

// stateCopy returns a copy of the state for a Write. What is in a Write never changes.
func (r *Replica) stateCopy() *State {
	s := r.state
	s.Gaps = slices.Clone(s.Gaps)
	return &s
}

// sync handles the news that the writes up to seq are durable: the durable end of the log
// rises, and the messages that waited are answered. Of many Appends only the newest is
// answered, since its answer covers the others.
func (r *Replica) sync(now Time, seq uint64, out *Output) {
	r.synced = max(r.synced, seq)
	done := 0
	var appended *pending
	for done < len(r.pending) && r.pending[done].seq <= seq {
		p := &r.pending[done]
		done++
		r.flush = p.flush
		switch p.cause.Msg.(type) {
		case Append, Begin:
			appended = p
		case Fetched:
			r.backfill.writing--
		}
	}
	if appended != nil {
		r.acknowledge(appended.cause, out)
	}
	r.pending = slices.Delete(r.pending, 0, done)
	r.trimSynced(out)
	r.raiseCommit(now, r.heardCommit)
}

// raiseCommit handles the news that the entries up to id are committed. The replica's own commit rises only as far as
// its log is durable.
func (r *Replica) raiseCommit(now Time, id EntryID) {
	r.heardCommit = max(r.heardCommit, id)
	c := min(r.heardCommit, r.flush)
	if c <= r.commit {
		return
	}
	r.commit = c
	if r.saveAt == Never {
		r.saveAt = now.Add(saveCommitAfter)
	}
}

// saveCommit writes a commit that no other write has carried to disk. If that write is lost, the replica asks the
// other members again. The system stream's commit is synced at once: if the other members are lost, the recovery of
// the catalog cannot trust any change above the stored commit.
func (r *Replica) saveCommit(now Time, out *Output) {
	if r.stream == SystemStream && r.saveAt != Never {
		r.write(Write{}, Envelope{}, out)
	}
	if now >= r.saveAt {
		r.write(Write{Lazy: true}, Envelope{}, out)
	}
}

func (r *Replica) status(now Time) Status {
	s := Status{
		Promised: r.state.Promised, Claim: r.state.Claim, Holder: r.state.Holder,
		Remaining: r.remaining(now), Lease: r.state.Lease,
		Last: r.durableTerm(), Tail: r.tail.ID, Flush: r.flush,
		Commit: r.commit, First: r.state.First, Gaps: len(r.state.Gaps),
		Line: r.line.status(now),
	}
	if r.state.Released {
		s.Lease = 0
	}
	for _, g := range r.state.Gaps {
		s.Missing += uint64(g.Hi - g.Lo + 1)
	}
	for i := range r.pending { // count these too: a former member deletes its copy once nothing is missing here
		if m, ok := r.pending[i].cause.Msg.(Fetched); ok {
			s.Missing += uint64(len(m.Entries))
		}
	}
	return s
}
