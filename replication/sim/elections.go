package sim

import (
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/tenure"
)

// elections is the fault phase of a run with Options.Leaders. All nodes are slow, but a majority always works.
// Programs compete for the stream while one incident follows another, and package tenure checks who leads.
type elections struct {
	tenure.Slowness
	world      *world
	watch      *tenure.Watch
	candidates []*candidate
}

// incidentsPerRun is how many incidents the leaders of one run suffer.
const incidentsPerRun = 5

// newElections sets up a world without other faults and clients.
func newElections(w *world) *elections {
	e := &elections{Slowness: tenure.DrawSlowness(w.rand), world: w}
	w.weights = drawWeights(w.rand, NoFaults)
	w.weights.limits = replication.Limits{}
	w.weights.syncMin, w.weights.syncMax = e.Sync/2, e.Sync
	w.weights.delayMin, w.weights.delayMax = e.Delay/2, e.Delay
	w.weights.trip = e.Trip()
	w.mover = &mover{rand: w.rand, reports: make(map[replication.NodeID]replication.Report)}
	w.addHosts(maxHosts, [...]int{3, 3, 3, 5}[w.rand.IntN(4)])
	w.startHosts()
	e.watch = tenure.NewWatch(0, e.Lease, e.Step())
	for i := range 2 + w.rand.IntN(4) {
		e.candidates = append(e.candidates, newCandidate(e, i+1))
	}
	return e
}

func (e *elections) now() time.Duration { return time.Duration(e.world.now) }

func (e *elections) play() {
	w := e.world
	for _, h := range w.hosts {
		if e.Stall > 0 {
			w.after(between(w.rand, 0, e.Stall), func() { e.stutter(h) })
		}
	}
	e.poll()
	incidents := []func(*candidate){e.release, e.force, e.hang, e.claimForNode, e.restart}
	if e.Moves {
		incidents = append(incidents, e.moveMembers, e.moveMembers, e.resetLinks, (*candidate).moveSession)
	}
	for range incidentsPerRun {
		e.until(func() bool { return e.watch.Writer() != 0 })
		e.pass(between(w.rand, e.Lease/2, e.Lease))
		if w.failure == nil {
			incidents[w.rand.IntN(len(incidents))](e.candidates[e.watch.Writer()-1])
		}
	}
	e.until(func() bool { return e.watch.Writer() != 0 })
	e.pass(e.Lease)
}

func (e *elections) until(done func() bool) { e.world.run(math.MaxInt, done) }

func (e *elections) pass(d time.Duration) {
	end := e.now() + d
	e.until(func() bool { return e.now() >= end })
}

// poll lets the programs act, and checks that leaders stay, come and go as package tenure demands.
func (e *elections) poll() {
	for _, c := range e.candidates {
		c.act()
	}
	if err := e.watch.Check(e.now()); err != nil {
		e.world.fail(CheckLeaders, "%v; %v", err, e.Slowness)
	}
	e.world.after(e.Lease/500, e.poll)
}

// stutter lets a host stand still for about four fifths of the time.
func (e *elections) stutter(h *host) {
	stall := between(e.world.rand, e.Stall/2, e.Stall)
	h.pause(stall)
	e.world.after(stall+e.Stall/5, func() { e.stutter(h) })
}

// anyHost returns a host that runs.
func (e *elections) anyHost() *host {
	for {
		if h := e.world.hosts[e.world.rand.IntN(maxHosts)]; h.up {
			return h
		}
	}
}

func (e *elections) release(writer *candidate) {
	e.watch.Depose(e.now(), tenure.Released)
	writer.session.close(true)
}

func (e *elections) force(writer *candidate) {
	e.watch.Depose(e.now(), tenure.Forced)
	rival := e.candidates[writer.number%len(e.candidates)]
	rival.session.close(false)
	rival.claim(replication.ClaimForce)
}

// hang stops the leader's program. Another session goes on trimming the stream.
func (e *elections) hang(writer *candidate) {
	e.watch.Depose(e.now(), tenure.Hung)
	writer.hung = true
	for s := writer.session; e.watch.Writer() == 0 && e.world.failure == nil; e.pass(e.Lease / 3) {
		if s.serving() {
			s.trimTo(s.writer.Commit() + 1)
		}
	}
	writer.hung = false
}

// claimForNode makes the brief claim with which a node starts a term.
func (e *elections) claimForNode(*candidate) {
	s := e.world.openClaim(e.anyHost(), replication.WriterConfig{
		Mode: replication.ClaimNoWait, Lease: e.Lease, Holder: replication.NodeHolder("sim"),
	})
	e.until(func() bool { return !s.alive() || s.serving() })
	if s.alive() {
		s.close(true)
	}
}

// restart restarts a host, which may be the leader's.
func (e *elections) restart(writer *candidate) {
	h := e.anyHost()
	if e.watch.Writer() == writer.number && h == writer.session.host && writer.program == nil {
		e.watch.Depose(e.now(), tenure.NodeFailed)
	}
	e.watch.Prolong(e.now()) // a claim on h may have begun
	h.crash()
	e.pass(between(e.world.rand, 0, e.Lease))
	h.start()
	e.watch.Prolong(e.now())
}

// resetLinks loses all messages for a seventh of the lease.
func (e *elections) resetLinks(*candidate) {
	e.world.weights.loss = 1
	e.pass(e.Lease / 7)
	e.world.weights.loss = 0
}

// moveMembers replaces some members. In half of the moves, something else happens meanwhile.
func (e *elections) moveMembers(writer *candidate) {
	w, m := e.world, e.world.mover
	var members []replication.NodeID
	for _, i := range w.rand.Perm(maxHosts)[:3] {
		members = append(members, w.hosts[i].id)
	}
	slices.Sort(members)
	e.decide(replication.Configuration{Members: members, Old: w.config.Members})
	if meanwhile := []func(*candidate){e.release, e.claimForNode, e.restart, (*candidate).moveSession}; w.rand.IntN(2) == 0 {
		e.pass(between(w.rand, 0, 3*e.Step()))
		meanwhile[w.rand.IntN(len(meanwhile))](writer)
	}
	for w.failure == nil && !(m.served && w.config.Copied(m.reports, m.point)) {
		m.ask()
		e.pass(e.Step())
	}
	e.decide(replication.Configuration{Members: members})
}

// decide makes a configuration known to every host within the time of one append (tenure.Slowness.Step). Now and then,
// the Prepare of a stale claim reaches the new members before the leader's does.
func (e *elections) decide(c replication.Configuration) {
	w := e.world
	w.mover.decide(c)
	stale := w.rand.IntN(3) == 0
	w.nonce++
	prepare := replication.Envelope{
		Stream: stream, Config: w.config.Number, From: 1, Claim: replication.ClaimID{Node: 1, Nonce: w.nonce},
		Msg: replication.Prepare{Term: w.leases.begun[len(w.leases.begun)-1].term + 1, Lease: time.Second},
	}
	for _, h := range w.hosts {
		var tell func()
		tell = func() {
			if !h.up {
				w.after(e.Step(), tell)
				return
			}
			joins := w.config.Has(h.id) && !h.member
			h.hear(w.config)
			if joins && stale {
				prepare.To = h.id
				h.stepReplica(replication.Received{Envelope: prepare})
			}
		}
		w.after(between(w.rand, 0, e.Step()), tell)
	}
}
