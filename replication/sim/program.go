package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// program is a client that claims with a token. At any time it may leave its session behind, and make another
// attempt on another host. An attempt may hang before it begins, and wake up after later ones.
type program struct {
	rand     *rand.Rand
	move     float64 // chance of a new attempt, for each action
	last     replication.Attempt
	lease    time.Duration // of the last attempt
	hung     []hungAttempt
	sessions []*session // all that it has had
}

type hungAttempt struct {
	attempt replication.Attempt
	mode    replication.ClaimMode
	lease   time.Duration
}

// newProgram returns the program of a client. It returns nil in most runs, and for some clients in the other runs. It
// has its own random source, so it does not change the runs without programs.
func (w *world) newProgram(client int) *program {
	const purpose = 0x70726f67
	r := rand.New(rand.NewPCG(w.options.Seed, purpose+1+uint64(client)))
	if rand.New(rand.NewPCG(w.options.Seed, purpose)).IntN(4) != 0 || r.IntN(4) == 0 {
		return nil
	}
	return &program{
		rand: r, move: w.weights.often(r, 10*time.Millisecond, time.Second),
		last: replication.Attempt{Program: [16]byte{byte(client)}},
	}
}

// claim sends the next attempt, and returns its session. It returns nil if the attempt hangs.
func (p *program) claim(h *host, mode replication.ClaimMode, lease time.Duration) *session {
	if p.lease > 0 && p.rand.IntN(8) != 0 {
		lease = p.lease
	}
	p.last.Number++
	p.lease = lease
	a := hungAttempt{p.last, mode, lease}
	if p.rand.IntN(4) == 0 {
		p.hung = append(p.hung, a)
		return nil
	}
	return p.begin(h, a)
}

func (p *program) begin(h *host, a hungAttempt) *session {
	w := h.world
	s := w.openAttempt(h, a.mode, a.lease, w.weights.patience, a.attempt)
	s.program = p
	s.closed = a.attempt != p.last // the program does not wait for its answer any more
	p.sessions = append(p.sessions, s)
	return s
}

// giveUp ends the program's trust in the leases of all attempts up to and including attempt a.
func (p *program) giveUp(a replication.Attempt) {
	for _, s := range p.sessions {
		s.closed = s.closed || !s.attempt.Succeeds(a)
	}
}

// stir lets something happen to an attempt that the program has left behind.
func (p *program) stir(w *world, current *session) {
	if h := w.hosts[p.rand.IntN(len(w.hosts))]; len(p.hung) > 0 && h.serves() && p.rand.IntN(8) == 0 {
		i := p.rand.IntN(len(p.hung))
		a := p.hung[i]
		p.hung = slices.Delete(p.hung, i, i+1)
		p.begin(h, a)
	}
	for _, s := range p.sessions {
		switch {
		case s == current || !s.alive() || s.host.paused || w.failure != nil || p.rand.IntN(8) != 0:
		case s.serving() && p.rand.IntN(2) == 0:
			s.propose(w.group(), w.weights.proposalDeadline)
		default:
			s.close(s.serving() && p.rand.IntN(2) == 0)
		}
	}
}
