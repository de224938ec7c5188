package sim

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// candidate is a program in a run with elections. It claims the stream, and renews its lease for as long as it leads.
type candidate struct {
	*elections
	number  int
	program *program // nil if it has no token
	session *session
	appends bool // it appends an entry before each renewal
	hung    bool

	serving  bool             // its session has returned from the claim
	askedAt  time.Duration    // when it sent its last claim or renewal
	awaited  replication.Time // the lease end that the renewal waits for; 0 once it is answered
	repeatAt time.Duration    // when its node repeats the renewal
}

func newCandidate(e *elections, number int) *candidate {
	c := &candidate{elections: e, number: number, appends: e.world.rand.IntN(2) == 0}
	if e.Moves && e.world.rand.IntN(2) == 0 {
		c.program = &program{last: replication.Attempt{Program: [16]byte{byte(number)}}}
	}
	c.claim(replication.ClaimWait)
	return c
}

// claim begins a claim on any host.
func (c *candidate) claim(mode replication.ClaimMode) {
	var attempt replication.Attempt
	if c.program != nil {
		c.program.last.Number++
		attempt = c.program.last
	}
	c.session = c.world.openClaim(c.anyHost(), replication.WriterConfig{
		Mode: mode, Lease: c.Lease, Holder: replication.ClientHolder("sim", attempt), Quiet: true,
	})
	if c.program != nil {
		c.session.program, c.program.sessions = c.program, append(c.program.sessions, c.session)
	}
	c.serving, c.askedAt, c.awaited = false, c.now(), 0
}

// moveSession claims again from a random host, as the program's next attempt. It does nothing if the program has no
// token.
func (c *candidate) moveSession() {
	if c.program != nil {
		c.claim(replication.ClaimWait)
	}
}

func (c *candidate) act() {
	switch s := c.session; {
	case c.hung || s.host.paused:
	case !s.alive():
		if crashed := s.phase == replication.Serving || s.phase == replication.Claiming; !crashed || c.watch.Writer() != c.number {
			c.watch.Lost(c.now(), c.number, s.phase)
		}
		c.claim(replication.ClaimWait)
	case !s.serving():
	case !c.serving:
		c.serving = true
		c.watch.Leads(c.now(), c.number, time.Duration(s.trusted))
		c.renew()
	case c.awaited == 0:
		if c.now() >= c.askedAt+c.Lease/10 {
			c.renew()
		}
	case s.writer.ValidUntil() >= c.awaited:
		c.awaited = 0
		c.watch.Leads(c.now(), c.number, c.askedAt+c.Lease/4*3)
	case c.now() >= c.repeatAt:
		c.sendRenewal()
	}
}

func (c *candidate) renew() {
	c.askedAt, c.awaited = c.now(), c.session.host.now().Add(c.Lease/4*3)
	if c.appends {
		c.session.propose(c.world.group(), 0)
	}
	c.sendRenewal()
}

func (c *candidate) sendRenewal() {
	c.repeatAt = c.now() + replication.RenewAgain(c.Lease)
	c.session.step(replication.Renew{})
}
