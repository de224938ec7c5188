package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// forgetter steers a run towards logs that end exactly where a shortened history begins. Random faults almost never
// produce that case, so the forgetter repeats these steps, while all other faults continue:
//
//  1. A member crashes during a claim and stays down: it is the sleeper. The stream goes on without it.
//  2. The others forget their terms up to an entry near the end of the sleeper's log. They may trim up to there too.
//  3. The sleeper becomes a member again, with its old replica. A new member may join with it.
//  4. The stream may stall when a Begin makes a log end at a base whose term is forgotten: all claims die, and the
//     replicas have to catch up with each other.
type forgetter struct {
	world *world
	rand  *rand.Rand // a separate source, so that the forgetter's choices do not change other runs
	keep  int        // terms that replicas keep while there is no sleeper
	trim  float64    // chance of a trim just before a Begin

	sleeper *host               // nil if there is none
	target  replication.EntryID // where histories are to begin when the sleeper returns
	wakeBy  int                 // the step at which the sleeper returns in any case
	late    bool                // the sleeper waits for a stall, even if it is a member again

	stalled instant // until when clients, the catalog and random faults pause
	stuck   *host   // the host whose disk does not sync during the stall; may be nil
}

const (
	// Seeds up to plainSeeds have a forgetter or bandwidth only if the Options ask for one. tools/mutants relies on
	// the runs of those seeds.
	plainSeeds = 20000
	// sleepSteps is the longest absence of a sleeper.
	sleepSteps = 1500
	// sleepTerms is how long a history should be when a member goes to sleep. Replicas forget at least half of their
	// history, and some terms pass until the sleeper is no longer a member.
	sleepTerms = 5
	// forgetterFaults are the faults without which there is no forgetter.
	forgetterFaults = FaultMove | FaultTrim | FaultCrash
)

// newForgetter returns the forgetter of a run, or nil if it has none.
func newForgetter(o Options) *forgetter {
	r := rand.New(rand.NewPCG(o.Seed, 0x666f72676574))
	drawn := r.IntN(8) == 0 && o.Seed > plainSeeds
	if !drawn && !o.Forget || o.Storage != nil || o.Without&forgetterFaults != 0 {
		return nil
	}
	return &forgetter{rand: r, keep: [...]int{1, 2, 8, 8, 8, 16}[r.IntN(6)], trim: [...]float64{0, 0.1, 0.5}[r.IntN(3)]}
}

// enter sets up w for the forgetter: terms are short, changes of members are quick, and most other faults are rare.
func (f *forgetter) enter(w *world) {
	f.world = w
	r, x := f.rand, &w.weights
	w.mover = &mover{rand: r, every: between(r, time.Millisecond, 5*time.Millisecond), loses: r.IntN(8) == 0,
		reports: make(map[replication.NodeID]replication.Report)}
	x.clients, x.burst, x.pace = 1+r.IntN(2), 1, between(r, 3*time.Millisecond, 10*time.Millisecond)
	x.wait, x.release = 0, 0.1+0.3*r.Float64()
	if w.options.Without&FaultDrop == 0 {
		x.drop = 0.4 * r.Float64()
	}
	for i := range x.leases {
		x.leases[i] = between(r, 20*time.Millisecond, 40*time.Millisecond)
	}
	if r.IntN(4) != 0 {
		x.on &^= FaultFill | FaultOverflow
		x.trim, x.capacity, x.loss, x.tornStep, x.aim = 0, 0, x.loss/10, x.tornStep/10, x.aim/10
		x.faultEvery, x.outageMax = max(x.faultEvery, 300*time.Millisecond), min(x.outageMax, 100*time.Millisecond)
	}
}

func (f *forgetter) chance(p float64) bool { return f.rand.Float64() < p }

// The method before may inject a fault just before the replica of h receives env.
func (f *forgetter) before(h *host, env replication.Envelope) {
	if f.world.healing != nil {
		return
	}
	if f.sleeper != nil && (f.sleeper.up || f.world.step > f.wakeBy) {
		f.wake()
	}
	switch m := env.Msg.(type) {
	case replication.Prepare:
		f.maybeSleep(h)
	case replication.Append:
		// The next term then begins above the commit, and the replicas store a commit from before it.
		if s := f.world.session(env.Claim); s != nil && s.serving() && !s.host.paused && len(m.Entries) > 0 && f.sleeper == nil && f.chance(0.02) {
			s.close(false)
		}
	case replication.Begin:
		f.maybeSleep(h)
		if h.up {
			f.maybeTrim(h, env.From, m)
		}
		if h.up {
			f.maybeStall(h, m)
		}
	}
}

// maybeSleep makes h the sleeper. It prefers a log whose stored commit is below its last term.
func (f *forgetter) maybeSleep(h *host) {
	w, d := f.world, &h.disk.durable
	history := d.state.History.UpTo(d.tail() - 1)
	if f.sleeper != nil || h.void || w.config.Old != nil || len(w.config.Members) < 3 || d.tail() == 0 || len(history) < min(f.keep, sleepTerms) {
		return
	}
	last := history[len(history)-1].Start
	lags := d.commit+1 < last
	if !lags && !f.chance(0.1) {
		return
	}
	f.sleeper, f.target, f.wakeBy, f.late = h, last, w.step+sleepSteps, f.chance(0.6)
	if !lags && f.chance(0.5) {
		f.target, f.late = d.commit+1, false
	}
	f.late = f.late || lags
	if w.trace.on {
		w.tracef("%v sleeps with commit %d until histories begin at %d", h.id, d.commit, f.target)
	}
	h.crash()
}

// wake starts the sleeper, if there is one.
func (f *forgetter) wake() {
	h := f.sleeper
	f.sleeper = nil
	if h == nil || h.up {
		return
	}
	if f.world.trace.on {
		f.world.tracef("%v restarts", h.id)
	}
	h.start()
	if h.up && !h.void {
		h.hear(f.world.config)
	}
}

// The method waits reports whether there is a sleeper. While there is a sleeper, no change of members is taken back.
func (f *forgetter) waits() bool { return f != nil && f.sleeper != nil }

// kept returns how many terms of a Begin's history a replica has to keep; 0 for all.
func (f *forgetter) kept(history replication.History) int {
	if f.sleeper == nil {
		return f.keep
	}
	if n := len(history.Trimmed(f.target)); 2*n < len(history) {
		return n
	}
	return 0
}

// members returns the next members: first without the sleeper, then with it and perhaps a new one. It returns nil if
// the members are to stay for now.
func (f *forgetter) members() []replication.NodeID {
	w := f.world
	members := slices.Clone(w.config.Members)
	var spare []replication.NodeID
	for _, h := range w.hosts {
		if !h.member && !w.config.Has(h.id) {
			spare = append(spare, h.id)
		}
	}
	spare = spare[:min(1, len(spare))]
	switch {
	case f.sleeper == nil && len(members) < 3 && len(spare) > 0:
		members = append(members, spare...)
	case f.sleeper == nil && f.chance(0.05):
		return w.mover.newMembers()
	case f.sleeper == nil && len(members) > 3:
		i := f.rand.IntN(len(members))
		members = slices.Delete(members, i, i+1)
	case f.sleeper == nil:
		return nil
	case w.config.Has(f.sleeper.id) && len(members) > 1:
		members = slices.DeleteFunc(members, func(n replication.NodeID) bool { return n == f.sleeper.id })
	case !f.reached():
		return nil
	default:
		members = slices.Concat(members, spare, []replication.NodeID{f.sleeper.id})
	}
	slices.Sort(members)
	return slices.Compact(members)
}

// reached reports whether all members have forgotten the terms below the target.
func (f *forgetter) reached() bool {
	return !slices.ContainsFunc(f.world.config.Members, func(n replication.NodeID) bool {
		history := f.world.host(n).disk.durable.state.History
		return len(history) == 0 || history[0].Start < f.target
	})
}

// act takes the mover's turn while no change of members is under way.
func (f *forgetter) act() {
	w := f.world
	members := f.members()
	if members == nil {
		return
	}
	returns := f.sleeper != nil && slices.Contains(members, f.sleeper.id)
	if h := w.writerHost(); returns && f.late && h.serves() {
		w.askTrimTo(h, f.target)
	}
	w.mover.decide(replication.Configuration{Members: members, Old: w.config.Members})
	if returns && !f.late {
		f.wake()
	}
}

// maybeTrim asks h to trim up to the beginning of the history that it is about to get.
func (f *forgetter) maybeTrim(h *host, from replication.NodeID, m replication.Begin) {
	w, first := f.world, m.History.Forgotten(m.Base.ID+1)
	endsThere := first == h.replica.Commit()+1
	if first == 0 || h.known.Recovered != w.config.Recovered || !endsThere && !f.chance(f.trim) {
		return
	}
	w.nonce++
	w.ledger.trims = max(w.ledger.trims, first-1)
	env := replication.Envelope{Stream: stream, Config: h.known.Number, From: from, To: h.id,
		Claim: replication.ClaimID{Node: from, Nonce: w.nonce}, Msg: replication.Trim{First: first}}
	if w.trace.on {
		w.tracef("%v", env)
	}
	h.stepReplica(replication.Received{Envelope: env})
}

// maybeStall ends all claims, if m is about to leave the log of h at a base that the log's history does not cover.
func (f *forgetter) maybeStall(h *host, m replication.Begin) {
	w := f.world
	bare := m.Base.ID > h.replica.Tail().ID && m.History.TermAt(m.Base.ID) == 0
	if !bare || w.now < f.stalled || !f.chance(0.8) {
		return
	}
	d := between(f.rand, 6*time.Second, 16*time.Second) // replicas wait five seconds for a writer, and then for their next poll
	if w.trace.on {
		w.tracef("the stream stalls for %v", d)
	}
	for _, s := range w.sessions {
		if s.alive() && !s.host.paused {
			s.close(false)
		}
	}
	w.events.loseMessages()
	f.stalled, f.stuck = w.now+instant(d), nil
	if f.chance(0.4) {
		f.stuck = h
	}
	if f.sleeper != nil && f.chance(0.8) {
		side := make([]bool, len(w.hosts))
		side[h.index], side[f.sleeper.index] = true, true
		w.begin(outage{links: w.linksBetween(side)}, d)
	}
	f.wake()
}

// The method postpones reports whether e has to wait for the end of a stall.
func (f *forgetter) postpones(e *event) bool {
	if f == nil || f.world.now >= f.stalled {
		return false
	}
	switch e.kind {
	case eventClient, eventMove, eventFault:
		return true
	case eventSynced:
		return f.world.healing == nil && f.world.hosts[e.host] == f.stuck
	}
	return false
}

// linksBetween lists the links from one side to the other, and back.
func (w *world) linksBetween(side []bool) (links []int) {
	for from := range side {
		for to := range side {
			if side[from] != side[to] {
				links = append(links, from*len(side)+to)
			}
		}
	}
	return links
}

// aimAtHistory lets the forgetter act before the replica receives env, and tells the replica how many terms to keep.
// It reports whether the replica is still there.
func (h *host) aimAtHistory(env replication.Envelope) bool {
	f := h.world.forgetter
	if f != nil {
		f.before(h, env)
	}
	m, ok := env.Msg.(replication.Begin)
	switch keep := int(h.world.options.Seed % 3); {
	case !ok || h.replica == nil:
	case f != nil:
		h.stepReplica(replication.KeepTerms{N: f.kept(m.History)})
	case keep > 0:
		h.stepReplica(replication.KeepTerms{N: keep})
	}
	return h.replica != nil
}

// checkReplaced fails the run unless the state of h distinguishes the entries of its log from older ones that writers
// have replaced. The storage needs that after damage. A sole member must stay able to do so for all entries that it
// could check when it became the sole member.
func (h *host) checkReplaced(before *replication.State) {
	w, m := h.world, &h.disk.visible
	from := max(m.state.First, m.state.Unverifiable())
	if before.Alone != nil && before.Config.Number == m.state.Config.Number && from > max(m.state.First, before.Unverifiable()) {
		w.fail(CheckStorage, "%v is alone, and can verify its entries only from %d on, after %+v", h.id, from, *before)
	}
	if m.state.Alone == nil {
		return
	}
	for i := range m.entries {
		if e := &m.entries[i]; e.ID != 0 && m.state.Replaced(e) {
			w.fail(CheckStorage, "%v takes its entry %v for replaced: %+v", h.id, e, m.state)
		}
	}
	for i := range m.cutOff {
		old := &m.cutOff[i]
		if e := m.entry(old.ID); e != nil && e.Term != old.Term && old.ID >= from && !m.state.Replaced(old) {
			w.fail(CheckStorage, "%v would take %v for its entry %v: %+v", h.id, old, e, m.state)
		}
	}
}
