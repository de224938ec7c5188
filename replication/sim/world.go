package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/replication"
)

// stream is the only stream of a world, because machines of different streams share nothing.
const stream replication.StreamID = 7

// world holds all state of one run.
type world struct {
	options Options
	rand    *rand.Rand
	weights weights
	now     instant
	events  eventQueue
	step    int
	writes  int // during the fault phase

	config    replication.Configuration // the newest
	mover     *mover                    // nil if the members never change
	forgetter *forgetter                // nil in most runs
	bandwidth *bandwidth                // nil if bytes take no time
	elections *elections                // nil without Options.Leaders
	hosts     []*host
	links     []link // index: from*len(hosts)+to
	clients   []*client
	sessions  []*session // all sessions, including ended ones
	questions []question
	outages   []outage
	healing   *healing // nil during the fault phase
	wild      bool     // clocks were outside the assumption
	idle      instant  // until then no client uses the stream

	ledger ledger
	leases leases
	reigns reigns

	nonce    uint64
	failure  *Failure
	trace    trace
	coverage Coverage
}

// maxHosts is the largest number of nodes in a world.
const maxHosts = 6

// timer is when a machine must be stepped next.
type timer struct {
	at    instant
	armed bool
}

// newWorld builds a world before its first event.
func newWorld(o Options) *world {
	r := rand.New(rand.NewPCG(o.Seed, 0x77616c6c65))
	w := &world{options: o, rand: r, trace: newTrace(o)}
	if o.Leaders {
		w.elections = newElections(w)
		return w
	}
	members := o.Nodes
	if members == 0 {
		members = [...]int{1, 3, 3, 3, 3, 5}[r.IntN(6)]
	}
	w.weights = drawWeights(r, o.Without)
	if o.Storage != nil && r.IntN(2) == 0 { // more than a block of a table
		w.weights.payloadMax += r.IntN(2000)
	}
	if o.Seed%16 == 5 && w.weights.on&FaultDelay != 0 { // the nodes believe that they are slow
		w.weights.trip = 2 * replication.UsualTrip
	}
	n := members + r.IntN(2) // sometimes one node without a replica, for writers only
	w.mover = newMover(o)
	if w.forgetter = newForgetter(o); w.forgetter != nil {
		w.forgetter.enter(w)
		n = max(n, 3)
	}
	w.bandwidth = newBandwidth(w)
	if w.mover != nil {
		n = min(maxHosts, n+1+w.mover.rand.IntN(2))
		w.weights.on = (w.weights.on | FaultMove) &^ (FaultDamage | FaultRot)
	}
	w.addHosts(n, members)
	if w.mover != nil {
		w.schedule(between(w.mover.rand, 0, w.mover.every), event{kind: eventMove, host: -1})
	}
	w.startHosts()
	for i := range w.weights.clients {
		w.clients = append(w.clients, &client{world: w, index: i, program: w.newProgram(i)})
		w.schedule(between(r, 0, w.weights.pace), event{kind: eventClient, host: -1, ref: uint64(i)})
	}
	w.schedule(w.faultPause(), event{kind: eventFault, host: -1})
	return w
}

// addHosts makes n hosts, of which the first ones are the members.
func (w *world) addHosts(n, members int) {
	w.config = replication.Configuration{Number: 1}
	for i := range n {
		h := &host{world: w, index: i, id: replication.NodeID(i + 1), member: i < members, disk: newDisk()}
		if h.member {
			w.config.Members = append(w.config.Members, h.id)
		}
		w.hosts = append(w.hosts, h)
	}
	if w.mover != nil {
		w.mover.world, w.mover.decided = w, []replication.Configuration{w.config}
	}
}

func (w *world) startHosts() {
	w.links = make([]link, len(w.hosts)*len(w.hosts))
	w.ledger = ledger{world: w, logs: make(map[point]replication.Chain), writers: make(map[replication.Term]replication.ClaimID),
		promises: make(map[replication.Term][maxHosts]bool)}
	w.leases.world, w.reigns.world = w, w
	w.wild = w.weights.on&FaultWild != 0
	for _, h := range w.hosts {
		h.known = w.config
		h.openStorage()
		h.room, h.disk.silent = w.newRoom(), w.weights.silentRot
		h.start()
	}
}

// The method after schedules a call of f for when the duration d has passed.
func (w *world) after(d time.Duration, f func()) {
	w.schedule(d, event{kind: eventFrame, host: -1, arrived: f})
}

// schedule makes e happen after d.
func (w *world) schedule(d time.Duration, e event) {
	w.scheduleAt(w.now+instant(d), e)
}

func (w *world) scheduleAt(at instant, e event) {
	e.at = at
	w.events.push(e)
}

// run handles events until the given number of machine steps is done, the run has failed, or the function done returns
// true.
func (w *world) run(steps int, done func() bool) {
	for w.failure == nil && w.step < steps && !done() {
		if len(w.events.heap) == 0 {
			w.fail(CheckProgress, "there are no events left")
			return
		}
		e := w.events.pop()
		w.now = max(w.now, e.at)
		w.happen(&e)
	}
}

func (w *world) happen(e *event) {
	if w.forgetter.postpones(e) {
		w.scheduleAt(w.forgetter.stalled, *e)
		return
	}
	if e.host >= 0 {
		h := w.hosts[e.host]
		if h.paused && e.kind != eventResume {
			h.deferred = append(h.deferred, *e)
			return
		}
		h.happen(e)
		return
	}
	switch e.kind {
	case eventClient:
		if w.chance(w.weights.readers) {
			w.stirReaders()
		}
		w.clients[e.ref].act()
	case eventAbandon:
		if s := w.sessions[e.ref]; s.alive() && s.phase == replication.Claiming && !s.host.paused {
			s.close(false)
		}
	case eventFault:
		w.injectFault()
	case eventRepair:
		w.outages[e.ref].end(w)
	case eventMove:
		if w.healing == nil {
			w.mover.act()
		}
	case eventFrame:
		e.arrived()
	case eventHeal:
		w.healing.look()
	}
}

// fail records the first failure; the run ends after the current event.
func (w *world) fail(c Checker, format string, args ...any) {
	if w.failure != nil {
		return
	}
	w.failure = &Failure{Checker: c, Message: fmt.Sprintf(format, args...), Step: w.step}
	if w.trace.on {
		w.tracef("FAILED: %s", c)
	}
}

// tracef adds a line to the trace. Check w.trace.on first.
func (w *world) tracef(format string, args ...any) { w.trace.add(w.now, w.step, format, args...) }

func (w *world) covered(p path) { w.coverage.Paths[p]++ }

func (w *world) chance(p float64) bool { return p > 0 && w.rand.Float64() < p }

// host returns the node with this id, or nil.
func (w *world) host(id replication.NodeID) *host {
	if id < 1 || int(id) > len(w.hosts) {
		return nil
	}
	return w.hosts[id-1]
}
