package sim

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// loss is a majority that is about to be lost for good.
type loss struct {
	survivors []replication.NodeID
	after     replication.EntryID // the loss waits until this entry is committed
	by        instant             // the loss happens at this time even if that entry is not committed
}

// idleMax is how long the stream may have no client after a recovery. It is also how long a lost host that has come
// back may remain unaware of the recovery. It is this long because replicas without a writer wait some seconds before
// they ask each other what is committed.
const idleMax = 30 * time.Second

// loseMajority makes the stream lose a majority of its members for good, one step for each call. Some survivors are
// down beforehand, so that they lack the last entries. When all leases have ended, an operator recovers the stream
// from the survivors.
func (m *mover) loseMajority() {
	w := m.world
	if m.loss == nil {
		m.chooseSurvivors()
		return
	}
	if w.ledger.frontier() < m.loss.after && w.now < m.loss.by {
		return
	}
	back := false
	for _, n := range m.loss.survivors {
		if h := w.host(n); !h.up {
			h.start()
			back = true
		}
	}
	if back && m.rand.IntN(2) == 0 { // they begin to catch up
		return
	}
	for _, n := range w.config.Nodes() {
		if !slices.Contains(m.loss.survivors, n) {
			w.host(n).crash()
		}
	}
	if slices.ContainsFunc(w.sessions, func(s *session) bool { return s.trusted > w.now && !s.closed }) {
		return
	}
	if !slices.ContainsFunc(m.loss.survivors, func(n replication.NodeID) bool { return !w.host(n).suffices() }) {
		m.recover(m.loss.survivors)
	}
	m.loss = nil
	for _, h := range w.hosts {
		if !h.up {
			h.outage(w.outage())
		}
	}
}

// chooseSurvivors chooses one or two members that are not enough for a majority, if there are any now.
func (m *mover) chooseSurvivors() {
	w := m.world
	if !w.ledger.servedSince(w.config.Recovered) {
		return
	}
	var chosen []replication.NodeID
	for _, n := range w.config.Nodes() {
		if w.host(n).suffices() && m.rand.IntN(2) == 0 {
			chosen = append(chosen, n)
		}
	}
	survives := func(n replication.NodeID) bool { return slices.Contains(chosen, n) }
	if len(chosen) == 0 || len(chosen) > 2 || w.config.Majority(survives) {
		return
	}
	if w.config.Blocks(survives) { // nothing is committed without them, so nothing will be lost
		if m.rand.IntN(4) == 0 {
			m.loss = &loss{survivors: chosen}
		}
		return
	}
	m.loss = &loss{chosen, w.ledger.frontier() + replication.EntryID(1+m.rand.IntN(20)), w.now + instant(5*time.Second)}
	for _, n := range chosen {
		w.host(n).crash()
	}
}

// The method suffices reports whether the stream can go on with the host's replica.
func (h *host) suffices() bool {
	state := &h.disk.durable.state
	switch {
	case !h.up || !h.member || h.void || len(h.disk.pending) > 0:
		return false
	case len(state.Gaps) > 0: // a gap that no member can fill stays until it is trimmed: see testdata/members/survivor
		return false
	}
	// If the replica is a sole member or a new one, an earlier writer may still commit the whole log on that replica.
	return len(state.Config.Nodes()) > 1
}

// recover lets the stream go on with survivors. All other replicas are void: the ledger does not count them any more.
// Some void replicas are gone for good, and the other void replicas come back with their hosts.
func (m *mover) recover(survivors []replication.NodeID) {
	w := m.world
	for _, s := range w.sessions {
		if s.alive() && !s.host.paused {
			s.close(false)
		}
	}
	for _, h := range w.hosts {
		if h.paused || len(h.sessions) > 0 {
			h.crash()
		}
		if h.member && !slices.Contains(survivors, h.id) {
			h.crash()
			h.void, h.hears = true, 0
			if m.rand.IntN(4) == 0 {
				h.discard()
			}
		}
	}
	w.events.loseMessages()
	w.bandwidth.disconnect()
	if w.failure != nil {
		return
	}
	w.covered(pathRecovered)
	w.ledger.forget(survivors)
	if m.rand.IntN(2) == 0 {
		w.idle = w.now + instant(between(m.rand, 0, idleMax))
	}
	m.decide(replication.Configuration{Members: survivors, Recovered: w.config.Number + 1})
}

// settle makes the first claim after a recovery, and releases it at once.
func (m *mover) settle() {
	w := m.world
	switch s := m.settler; {
	case s != nil && s.serving() && !s.host.paused:
		s.close(true)
	case w.ledger.servedSince(w.config.Recovered) || s != nil && s.alive():
	default:
		if h := w.hosts[m.rand.IntN(len(w.hosts))]; h.serves() {
			m.settler = w.open(h, replication.ClaimWait, w.weights.leases[0], w.weights.patience)
		}
	}
}

// comeBack starts a void replica, that is, one which a recovery has left out. It talks to the others until its host
// hears of the recovery. Until the first claim after the recovery, the survivors could not tell that the replica is
// void, so it has to wait for that claim.
func (h *host) comeBack() {
	w := h.world
	switch served := w.ledger.servedSince(w.config.Recovered); {
	case !served && w.healing != nil:
		h.hear(w.config)
		return
	case !served:
		h.outage(time.Second)
		return
	case h.hears == 0:
		h.hears = w.now + instant(between(w.mover.rand, 0, idleMax))
	}
	w.covered(pathVoidReturned)
	if w.config.Has(h.id) {
		w.covered(pathVoidMember)
	}
}

// discard deletes a void replica.
func (h *host) discard() {
	h.leave()
	h.wipe()
	h.void = false
}

// The method serves reports whether clients can use the host. A host that starts makes clients wait until it knows the
// catalog, and so knows of every recovery.
func (h *host) serves() bool {
	return h.up && !h.paused && h.known.Recovered == h.world.config.Recovered
}

// servedSince reports whether a writer has served since a recovery. The parameter n is the configuration that the
// recovery has made, as in Configuration.Recovered. The result is true if n is 0.
func (l *ledger) servedSince(n replication.ConfigNumber) bool {
	for t := range l.writers {
		if t>>32 >= replication.Term(n) {
			return true
		}
	}
	return n == 0
}

// forget removes the entries that no survivor holds durably from the committed log. Such an entry may be committed
// again if a survivor was just writing it.
func (l *ledger) forget(survivors []replication.NodeID) {
	kept, trimmed := replication.EntryID(0), replication.EntryID(0)
	for _, n := range survivors {
		d := &l.world.host(n).disk.durable
		trimmed = max(trimmed, d.state.First)
		for id := min(d.tail(), l.frontier()); id > kept; id-- {
			if p, _, ok := d.position(id); ok && p.Chain == l.chain(id) {
				kept = id
			}
		}
	}
	l.trims, l.trimmed = min(l.trims, kept), trimmed
	for _, t := range l.committed[kept:] {
		l.proposals[t.proposal].place, l.proposals[t.proposal].lost = 0, true
	}
	l.committed = l.committed[:kept]
	l.acked = min(l.acked, kept)
}
