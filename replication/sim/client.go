package sim

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// client is an application. It sometimes claims the stream, appends while it has it, and gives
// it back or just disappears.
type client struct {
	world   *world
	index   int
	session *session
	program *program // nil if it claims without a token
}

// act does one thing and schedules the next.
func (c *client) act() {
	w := c.world
	if w.healing != nil {
		return
	}
	w.schedule(between(w.rand, 0, 2*w.weights.pace), event{kind: eventClient, host: -1, ref: uint64(c.index)})
	if c.session != nil && !c.session.alive() {
		c.session = nil
	}
	idle := w.now < w.idle
	if p := c.program; p != nil {
		if !idle && p.rand.Float64() < p.move {
			c.session = nil
		}
		p.stir(w, c.session)
	}
	switch s := c.session; {
	case s != nil && !s.alive(): // its host has crashed while the program closed an earlier attempt
		c.session = nil
	case s == nil && idle:
	case s == nil:
		c.maybeClaim()
	case s.host.paused: // what is sent to it has to wait
	case idle:
		c.leave(w.chance(0.5))
	case s.serving():
		c.use(s)
	case s.claimBy < w.now || w.chance(0.01): // it has waited long enough
		c.leave(c.program == nil) // as node.Claim does
	}
}

// leave closes the session. Sometimes it proposes a group afterwards, to check that the writer answers that proposal
// too.
func (c *client) leave(release bool) {
	c.session.close(release)
	if c.session.serving() && c.world.chance(0.1) {
		c.session.propose(c.world.group(), 0)
	}
	c.session = nil
}

// maybeClaim claims the stream if no client uses it. Sometimes it competes.
func (c *client) maybeClaim() {
	w := c.world
	h := w.hosts[w.rand.IntN(len(w.hosts))]
	if !h.serves() {
		return
	}
	if w.chance(0.1) {
		w.ask(h)
	}
	if w.weights.trim > 0 && w.chance(0.05) {
		w.askTrim(h)
	}
	busy, half := false, false
	for _, other := range w.clients {
		busy = busy || other.session != nil && other.session.alive()
	}
	if busy {
		if !w.chance(w.weights.compete) {
			return
		}
		w.countFault(FaultCompete)
		half = w.chance(0.5)
	}
	mode := replication.ClaimForce
	switch {
	case w.chance(w.weights.wait):
		mode = replication.ClaimWait
	case w.chance(w.weights.noWait):
		mode = replication.ClaimNoWait
	}
	lease := w.weights.leases[w.rand.IntN(len(w.weights.leases))]
	if half {
		w.openHalf(h, lease)
		return
	}
	if c.program != nil {
		c.session = c.program.claim(h, mode, lease)
		return
	}
	c.session = w.open(h, mode, lease, w.weights.patience)
}

// openHalf starts a claim that dies half-way, so that only one member gets its Prepare. The current writer has to
// cope with that.
func (w *world) openHalf(h *host, lease time.Duration) {
	s := w.open(h, replication.ClaimForce, lease, w.weights.patience)
	s.half = h.known.Members[w.rand.IntN(len(h.known.Members))]
	w.schedule(10*w.weights.delayMax, event{kind: eventAbandon, host: -1, ref: uint64(s.index)})
}

// use does something with a stream that this client has claimed.
func (c *client) use(s *session) {
	w := c.world
	if len(s.open) > 0 || w.chance(0.5) {
		w.leases.read(s)
	}
	if w.chance(0.05) {
		w.ask(s.host)
	}
	switch {
	case w.chance(w.weights.release):
		c.leave(true)
	case w.chance(w.weights.drop):
		w.countFault(FaultDrop)
		c.leave(false)
	case s.tight && w.chance(0.5): // a trim makes room
		s.tight = false
		s.trimTo(s.writer.Commit() + 1)
	case w.chance(w.weights.trim):
		w.countFault(FaultTrim)
		s.trim()
	case s.quiet && w.chance(0.3):
		s.step(replication.Renew{})
	default:
		for range 1 + w.rand.IntN(w.weights.burst) {
			if !s.serving() || w.failure != nil {
				return
			}
			s.propose(w.group(), w.weights.proposalDeadline)
		}
	}
}

// trim asks to drop a prefix, sometimes one that is not committed yet.
func (s *session) trim() {
	w := s.world
	first := replication.EntryID(w.rand.Uint64N(uint64(s.writer.Commit())+2)) + 1
	s.trimTo(first)
	if first%4 == 0 { // the writer's owner may be short of memory at any time
		s.step(replication.Evict{Keep: int(first)})
	}
}

func (s *session) trimTo(first replication.EntryID) {
	w := s.world
	w.ledger.trims = max(w.ledger.trims, first-1)
	if w.trace.on {
		w.tracef("%v is asked to trim below %d", s.claim, first)
	}
	s.step(replication.TrimTo{First: first})
}

// group makes the payloads of the next proposal.
func (w *world) group() [][]byte {
	p, n := len(w.ledger.proposals), 1+w.rand.IntN(w.weights.groupMax)
	g := make([][]byte, n)
	for i := range g {
		g[i] = payload(p, i, n, filler[:w.rand.IntN(w.weights.payloadMax)])
	}
	return g
}

var filler = make([]byte, 1<<16)

// The method outage chooses how long something stays broken.
func (w *world) outage() time.Duration { return between(w.rand, 0, w.weights.outageMax) }
