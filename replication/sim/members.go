package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// mover changes the members of the stream. It plays two roles: the catalog, which decides one configuration after
// another, and the node that asks whether the old members may leave. Hosts hear of a configuration some time after it
// is decided.
type mover struct {
	world   *world
	rand    *rand.Rand // a separate source, so that runs without a mover are not affected
	every   time.Duration
	decided []replication.Configuration // by number, from 1
	claim   replication.ClaimID         // the id of its last question
	reports map[replication.NodeID]replication.Report
	loses   bool                // majorities are lost in this run
	loss    *loss               // nil if there is none
	settler *session            // makes the first claim after a recovery
	served  bool                // a term has served in the newest configuration
	point   replication.EntryID // the last committed entry when served became true
}

// newMover returns the mover of a run, or nil if the members of this run never change.
func newMover(o Options) *mover {
	r := rand.New(rand.NewPCG(o.Seed, 0x6d6f7665))
	if o.Storage != nil || o.Without&FaultMove != 0 || r.IntN(3) != 0 {
		return nil
	}
	return &mover{rand: r, every: logBetween(r, 2*time.Millisecond, 500*time.Millisecond), loses: r.IntN(2) == 0, reports: make(map[replication.NodeID]replication.Report)}
}

// act lets hosts hear of the newest configuration, asks the replicas about themselves, and
// decides the next step.
func (m *mover) act() {
	w := m.world
	if w.healing == nil {
		w.schedule(between(m.rand, 0, 2*m.every), event{kind: eventMove, host: -1})
	}
	for _, h := range w.hosts {
		if h.up && !h.paused && (w.healing != nil || m.rand.IntN(2) == 0 && (!h.void || w.now > h.hears)) {
			h.hear(w.config)
		}
	}
	m.settle()
	switch old := w.config.Old; {
	case w.healing == nil && (m.loss != nil || m.loses && m.rand.IntN(20) == 0):
		m.loseMajority()
	case old == nil && w.healing == nil && w.forgetter != nil:
		w.forgetter.act()
	case old == nil && w.healing == nil && m.rand.IntN(8) == 0:
		m.decide(replication.Configuration{Members: m.newMembers(), Old: w.config.Members})
	case old == nil:
	case m.served && w.config.Copied(m.reports, m.point):
		w.covered(pathMoved)
		m.decide(replication.Configuration{Members: w.config.Members})
	case w.healing == nil && !w.forgetter.waits() && m.rand.IntN(30) == 0:
		w.covered(pathMoveCancelled)
		m.decide(replication.Configuration{Members: old})
	default:
		m.ask()
	}
}

func (m *mover) decide(c replication.Configuration) {
	w := m.world
	w.countFault(FaultMove)
	c.Number = w.config.Number + 1
	c.Recovered = max(c.Recovered, w.config.Recovered)
	if w.trace.on {
		w.tracef("decided: %v", c)
	}
	w.config, m.decided = c, append(m.decided, c)
	m.served, m.claim = false, replication.ClaimID{}
	clear(m.reports)
}

// newMembers returns the next set of members. It either replaces one of the present members, or chooses a random set
// of hosts.
func (m *mover) newMembers() []replication.NodeID {
	w := m.world
	any := func() replication.NodeID {
		if i := slices.IndexFunc(w.hosts, func(h *host) bool { return h.void }); i >= 0 && m.rand.IntN(2) == 0 {
			return w.hosts[i].id
		}
		return w.hosts[m.rand.IntN(len(w.hosts))].id
	}
	members := slices.Clone(w.config.Members)
	if m.rand.IntN(2) == 0 {
		members[m.rand.IntN(len(members))] = any()
	} else {
		members = nil
		for range 1 + m.rand.IntN(5) {
			members = append(members, any())
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}

// ask asks all replicas from a random host.
func (m *mover) ask() {
	w := m.world
	h := w.hosts[m.rand.IntN(len(w.hosts))]
	if !h.up || h.paused {
		return
	}
	if m.claim.IsZero() || m.rand.IntN(4) == 0 {
		w.nonce++
		m.claim = replication.ClaimID{Node: h.id, Nonce: w.nonce}
	}
	for _, n := range w.config.Nodes() {
		w.send(h, replication.Envelope{Stream: stream, Config: w.config.Number, From: h.id, To: n, Claim: m.claim, Msg: replication.Probe{}})
	}
}

// answer handles a Status that answers the last question. It returns false if env is not such an answer.
func (m *mover) answer(env replication.Envelope) bool {
	status, ok := env.Msg.(replication.Status)
	if m == nil || !ok || env.Claim != m.claim {
		return false
	}
	m.reports[env.From] = replication.Report{Config: env.Config, Status: status}
	if !m.served && m.world.config.Served(m.reports) {
		m.world.covered(pathMoveServed)
		m.served, m.point, m.claim = true, m.world.ledger.frontier(), replication.ClaimID{}
		clear(m.reports)
	}
	return true
}

// hear tells a host what the newest configuration is.
func (h *host) hear(c replication.Configuration) {
	h.known = c
	if h.void {
		h.discard()
	}
	switch {
	case c.Has(h.id) && !h.member:
		h.join()
	case !c.Has(h.id) && h.member:
		h.leave()
	case h.member:
		h.stepReplica(replication.Configure{Config: c})
	}
	for _, s := range slices.Clone(h.sessions) {
		if s.alive() {
			s.step(replication.Configure{Config: c})
		}
	}
}

// join gives the host an empty replica.
func (h *host) join() {
	if h.world.trace.on {
		h.world.tracef("%v gets a replica", h.id)
	}
	h.member = true
	h.wipe()
	h.begin()
}

// wipe empties the disk.
func (h *host) wipe() {
	silent, sync := h.disk.silent, h.disk.sync
	h.disk = newDisk()
	h.disk.silent, h.disk.sync = silent, sync+1 // syncs of the former replica mean nothing
}

// leave deletes the host's replica. What was on its disk still counts as proof that an entry was
// committed.
func (h *host) leave() {
	if h.world.trace.on {
		h.world.tracef("%v deletes its replica", h.id)
	}
	h.member, h.replica, h.timer = false, nil, timer{}
	h.reads = h.reads[:0]
	h.disk.crash(0)
}

// holds reports whether the hosts that satisfy the predicate are a majority that can commit an entry now, and keep
// it. While the members change, it counts the old members, since they take part in every decision. Once they have
// left, it counts the new ones.
func (w *world) holds(is func(*host) bool) bool {
	c := w.config
	if c.Old != nil {
		c = replication.Configuration{Members: c.Old}
	}
	return c.Majority(func(n replication.NodeID) bool { return !w.host(n).void && is(w.host(n)) })
}

// configOf returns the configuration with a number.
func (w *world) configOf(n replication.ConfigNumber) replication.Configuration {
	if w.mover == nil {
		return w.config
	}
	return w.mover.decided[n-1]
}
