package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// healing is the second phase: there are no more faults, and the run must make progress.
type healing struct {
	world   *world
	began   instant
	stage   stage
	since   instant // when the time limit began: see enter and restartLimit
	session *session
	first   int // index of its first proposal
	claims  int
	mode    replication.ClaimMode
	trimmed bool // session has told all replicas of all trims
	room    spaceHealing
	missed  bool // the replicas had something to repair without a writer
	broken  minority
	rival   *session   // a second claim at the same time, while a minority is broken
	pending []*session // claims of the fault phase that have not served yet
}

type stage uint8

const (
	stageAlone stage = iota // replicas repair themselves, without a writer
	stageClaim
	stageRoom // all disks are nearly full
	stageAppend
	stageConverge
	stageDone
)

const (
	healLook     = 5 * time.Millisecond
	claimWithin  = 30 * time.Second
	appendWithin = 10 * time.Second
	settleWithin = 30 * time.Second
	aloneWithin  = 90 * time.Second // replicas ask every 30 s while a member is behind, by clocks that may be slow
	healGroups   = 5
)

// endFaults ends all faults and starts the healing phase.
func (w *world) endFaults() {
	g := &healing{world: w, began: w.now, since: w.now, mode: replication.ClaimForce}
	w.healing = g
	if w.trace.on {
		w.tracef("faults end")
	}
	w.weights.on = 0
	w.weights.garble, w.weights.loss, w.weights.double, w.weights.spike, w.weights.tornStep, w.weights.aim = 0, 0, 0, 0, 0, 0
	for i := range w.outages {
		w.outages[i].end(w)
	}
	for _, h := range w.hosts {
		h.mendStorage()
		h.disk.silent = false // progress is not guaranteed with disks that return wrong data
		switch {
		case h.paused:
			w.schedule(0, event{kind: eventResume, host: int32(h.index), life: h.life})
		case !h.up:
			h.start()
		}
	}
	g.room = w.healSpace()
	w.retire()
	g.breakMinority()
	w.schedule(healLook, event{kind: eventHeal, host: -1})
}

// retire handles the sessions of the fault phase. Either all release their lease, or all are
// closed without a release, or all stay and may disturb.
func (w *world) retire() {
	how := w.rand.IntN(3)
	for _, s := range w.sessions {
		if s.alive() && how < 2 && !s.host.paused {
			s.close(how == 0)
		}
	}
	alive := false
	for _, s := range w.sessions {
		alive = alive || s.alive() && s.phase != replication.Releasing // also an attempt that its program has abandoned
		if s.alive() && s.phase == replication.Claiming {
			w.healing.pending = append(w.healing.pending, s)
		}
	}
	// After the loss of a majority, the survivors ignore each other until a claim has succeeded. So stageAlone requires
	// that a writer has served since the last recovery.
	w.healing.stage = stageClaim
	if !alive && w.rand.IntN(3) == 0 && w.ledger.servedSince(w.config.Recovered) {
		w.healing.stage = stageAlone
	}
	if !alive && w.rand.IntN(2) == 0 {
		w.healing.mode = replication.ClaimWait
	}
}

// breakMinority often gives a minority of the members lasting faults. It does not do so if entries are damaged, because
// these members may have the only intact copy.
func (g *healing) breakMinority() {
	w := g.world
	damaged := slices.ContainsFunc(w.hosts, func(h *host) bool { return len(h.disk.damaged) > 0 })
	if g.stage == stageClaim && g.room == spaceAll && !damaged && w.rand.IntN(3) < 2 {
		g.broken.strike(w)
	}
}

// spare returns how many members are not needed for a majority.
func (w *world) spare() int {
	if w.mover != nil { // it may still change them
		return 0
	}
	return (len(w.config.Members) - 1) / 2
}

// look checks the progress every few milliseconds.
func (g *healing) look() {
	w := g.world
	if w.mover != nil {
		w.mover.act()
	}
	if g.stage < stageConverge {
		g.restartLimit()
	}
	switch g.stage {
	case stageAlone:
		g.alone()
	case stageClaim:
		g.claim()
	case stageRoom:
		g.makeRoom()
	case stageAppend:
		g.append()
	case stageConverge:
		g.converge()
	}
	if g.stage != stageDone {
		w.schedule(g.pause(), event{kind: eventHeal, host: -1})
	}
}

// pause is the time between two calls of look. It is longer in a world with bandwidth, where healing takes minutes,
// because each call may use up some of the healSteps.
func (g *healing) pause() time.Duration {
	if g.world.bandwidth != nil {
		return 40 * healLook
	}
	return healLook
}

func (g *healing) done() bool { return g.stage == stageDone }

// enter starts the next stage.
func (g *healing) enter(s stage) {
	g.stage, g.since = s, g.world.now
}

// restartLimit restarts the time limit when a claim of the fault phase has won the stream. The protocol promises that
// some claim succeeds, but not which one. Any number of claims with FORCE may come before the claim of the healing
// phase, and each costs a lease. A claim counts only once, and the claims of the healing phase never count. So claims
// that fence each other for ever still fail the run.
func (g *healing) restartLimit() {
	before := len(g.pending)
	g.pending = slices.DeleteFunc(g.pending, func(s *session) bool { return s.served != 0 })
	if len(g.pending) < before {
		g.measureClaim()
		g.since = g.world.now
	}
}

// measureClaim records how much of the time limit a successful claim has used.
func (g *healing) measureClaim() {
	w := g.world
	w.coverage.LongestClaim = max(w.coverage.LongestClaim, int64(w.now-g.since))
}

// late reports whether the stage has taken longer than allowed. Time in which the links carried needed bytes does not
// count.
func (g *healing) late(within time.Duration) bool {
	return g.world.now-max(g.since, g.world.bandwidth.progressAt()) > instant(within)
}

// The method alone waits until the replicas have repaired themselves as far as they can without a writer.
func (g *healing) alone() {
	w := g.world
	missing, committed := "", replication.EntryID(0)
	for _, h := range w.hosts {
		if h.member {
			committed = max(committed, h.replica.Commit())
		}
	}
	for _, h := range w.hosts {
		if h.member && h.replica.Commit() < committed {
			g.missed = true
			missing = fmt.Sprintf("%v knows of commit %d, not %d", h.id, h.replica.Commit(), committed)
		}
		if h.member && len(h.disk.durable.state.Gaps) > 0 {
			if gap := h.disk.durable.state.Gaps[0]; w.canFill(h, gap) {
				g.missed = true
				missing = fmt.Sprintf("%v misses %v", h.id, gap)
			}
		}
	}
	switch {
	case slices.ContainsFunc(w.sessions, func(s *session) bool { return s.alive() }) || missing != "" && !g.late(aloneWithin):
	case missing != "":
		w.fail(CheckConverge, "%v after the faults, without a writer: %s", aloneWithin, missing)
	default:
		if g.missed {
			w.covered(pathAlone)
		}
		g.enter(stageClaim)
	}
}

// canFill reports whether h can fill gap. Another member must have all of the gap, or have
// trimmed all of it. h must have room for it, and must be able to check the entries: if the
// entry above the gap is damaged too, that has to wait until it is committed.
func (w *world) canFill(h *host, gap replication.Gap) bool {
	return !h.room.low && !h.disk.isDamaged(gap.Hi+1) && slices.ContainsFunc(w.hosts, func(other *host) bool {
		d := &other.disk.durable
		if other == h || !other.member || d.commit < gap.Hi {
			return false
		}
		for id := gap.Lo; id <= gap.Hi && d.state.First <= gap.Hi; id++ {
			if e := d.entry(id); e == nil || !other.gives(e) {
				return false
			}
		}
		return true
	})
}

func (g *healing) claim() {
	w := g.world
	switch s := g.session; {
	case s != nil && s.serving():
		g.measureClaim()
		g.first = len(w.ledger.proposals)
		g.stage = stageAppend
		if g.room == spaceTrim {
			g.stage = stageRoom
		}
	case g.rival != nil && g.rival.serving():
		g.session, g.rival = g.rival, g.session
	case g.late(claimWithin):
		w.fail(CheckProgress, "no claim succeeds for %v while healing; %d were tried", claimWithin, g.claims)
	case s == nil || !s.alive():
		h := w.hosts[w.rand.IntN(len(w.hosts))]
		if g.mayClaimOn(h) {
			g.claims++
			g.session = w.open(h, g.mode, w.weights.leases[0], claimWithin)
		}
		if h := w.hosts[w.rand.IntN(len(w.hosts))]; g.mayClaimOn(h) && len(g.broken.hosts) > 0 && g.rival == nil {
			g.rival = w.open(h, g.mode, w.weights.leases[0], claimWithin)
		}
	}
}

// mayClaimOn reports whether a claim on h can be expected to succeed. A claim needs no disk on its own host.
func (g *healing) mayClaimOn(h *host) bool { return h.up && !h.paused && (h.hung || !g.broken.has(h)) }

// makeRoom trims until the disks have room. Before that, groups are refused.
func (g *healing) makeRoom() {
	w := g.world
	full, all := 0, true
	for _, h := range w.hosts {
		if h.member && h.room.low {
			full++
		}
		all = all && (!h.member || h.room.low)
	}
	switch s := g.session; {
	case full == 0:
		w.giveRoom()
		g.first, g.stage = len(w.ledger.proposals), stageAppend
	case g.late(claimWithin + settleWithin):
		w.fail(CheckSpace, "%d disks are still nearly full %v after healing", full, claimWithin+settleWithin)
	case !s.alive():
		g.stage, g.session = stageClaim, nil
	case s.serving() && all && !s.tight && len(s.open) < healGroups:
		s.propose(w.group(), 0)
	case s.serving() && all && !s.tight && s.writer.NextTerm() < s.writer.Term(): // it is taking a greater term, and has no answers yet
	case s.serving() && all && !s.tight:
		w.fail(CheckSpace, "%v takes groups %v, and all disks are full", s.claim, s.open)
	case s.serving():
		s.trimTo(w.ledger.frontier() + 1)
	}
}

// append waits until the proposals are applied. A writer of the fault phase may take the stream over before then. Then
// the claim starts again, and only restartLimit gives it more time.
func (g *healing) append() {
	w := g.world
	applied := 0
	for _, q := range w.ledger.proposals[g.first:] {
		if q.replied && q.reply.Outcome == replication.Applied {
			applied++
		}
	}
	switch {
	case applied == healGroups:
		if g.session.serving() { // some replicas may have missed a trim
			g.session.trimTo(w.ledger.trims + 1)
			g.trimmed = true
		}
		w.giveRoom()
		g.enter(stageConverge)
	case g.late(claimWithin + appendWithin):
		w.fail(CheckProgress, "appends are not applied for %v while healing; %d of %d are", claimWithin+appendWithin, applied, healGroups)
	case !g.session.alive():
		g.stage, g.session = stageClaim, nil
	case g.session.serving() && len(g.session.open) == 0:
		g.session.propose(w.group(), 0)
	}
}

// converge waits until all members hold the same log and all proposals are answered.
func (g *healing) converge() {
	w := g.world
	for _, h := range w.hosts {
		h.scrub()
	}
	if w.config.Old != nil && !g.session.alive() { // a term has to serve before the old members may leave
		g.session = w.open(w.writerHost(), g.mode, w.weights.leases[0], claimWithin)
	}
	why := w.differences()
	if why == "" && len(g.broken.hosts) > 0 {
		g.broken.mend()
		g.enter(stageConverge)
		return
	}
	if why == "" {
		w.coverage.LongestHeal = max(w.coverage.LongestHeal, int64(w.now-g.began))
		w.checkLogs()
		g.enter(stageDone)
		return
	}
	if g.late(settleWithin) {
		w.fail(CheckConverge, "%v after the appends succeeded: %s", settleWithin, why)
	}
}

// differences describes how the replicas still differ. It returns "" if they are equal.
func (w *world) differences() string {
	if w.config.Old != nil {
		return fmt.Sprintf("the members still change: %v", w.config)
	}
	known := w.ledger.frontier()
	first := replication.EntryID(0)
	for _, h := range w.hosts {
		if !h.member || w.healing.broken.has(h) {
			continue
		}
		d := &h.disk.durable
		if first == 0 {
			first = d.state.First
		}
		switch {
		case h.replica.Commit() != known || d.tail() != known:
			return fmt.Sprintf("%v has commit %d, tail %d; committed is %d", h.id, h.replica.Commit(), d.tail(), known)
		case len(d.state.Gaps) > 0:
			return fmt.Sprintf("%v has gaps %v", h.id, d.state.Gaps)
		case len(h.disk.damaged) > 0:
			return fmt.Sprintf("%v has damaged entries %v", h.id, h.disk.damaged)
		case d.state.First != first && w.healing.trimmed && w.healing.session.serving():
			return fmt.Sprintf("%v keeps entries from %d, others from %d", h.id, d.state.First, first)
		}
	}
	for _, s := range w.sessions {
		if s.alive() && len(s.open) > 0 && !w.healing.broken.has(s.host) {
			return fmt.Sprintf("%v has not answered proposals %v", s.claim, s.open)
		}
	}
	return ""
}

// checkLogs compares every entry on every disk with the committed log, and every reply to
// clients with the logs.
func (w *world) checkLogs() {
	for _, h := range w.hosts {
		if !h.member {
			continue
		}
		d := &h.disk.durable
		for id := d.state.First; id <= w.ledger.frontier(); id++ {
			e := d.entry(id)
			if e == nil || e.Chain != w.ledger.chain(id) {
				w.fail(CheckConverge, "%v has %v at %d, which is not what is committed", h.id, e, id)
				return
			}
			if _, _, ok := w.ledger.proposalOf(e); !ok {
				w.fail(CheckConverge, "%v has changed bytes at %d", h.id, id)
				return
			}
		}
	}
	for p := range w.ledger.proposals {
		q := &w.ledger.proposals[p]
		if q.replied && q.reply.Outcome == replication.Applied && q.place != q.reply.First && !q.lost {
			w.fail(CheckLost, "proposal %d was applied at %d and is now at %d", p, q.reply.First, q.place)
		}
	}
}
