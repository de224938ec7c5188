package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// client simulates a program that uses streams by their names. It opens one session at a time, each on a random node.
type client struct {
	world   *world
	number  int
	random  *rand.Rand
	session *session
	name    string              // the name that it uses now
	patient bool                // it has no timeouts, and waits for other writers
	timeout time.Duration       // the timeout of each statement; with 0, only some statements have one
	stall   func()              // if set, it runs between the success of a claim and its answer
	next    verb                // the statement that its last outcome suggests next; 0 if none
	attempt replication.Attempt // its last attempt to claim; zero if it claims without a token
}

// names are the names of the streams.
var names = [...]string{"a", "b", "c", "d"}

// pick returns a random stream name. Half of the time, it returns the name that any client has changed last.
func (c *client) pick() string {
	if changed := c.world.history.lastChanged(); changed != "" && c.random.IntN(2) == 0 {
		return changed
	}
	return names[c.random.IntN(c.world.weights.names)]
}

// run makes statements until the world stops.
func (c *client) run() {
	if c.world.chance(forTokens).IntN(3) == 0 && c.number%3 > 0 {
		c.attempt = replication.Attempt{Program: [16]byte{byte(c.number)}, Number: 1}
	}
	time.Sleep(about(c.random, c.world.weights.think))
	for !c.world.stopping() {
		if p := c.world.hosts[c.random.IntN(len(c.world.hosts))].running(); p != nil {
			c.with(p, c.pick(), (*client).visit)
		}
		time.Sleep(about(c.random, 5*c.world.weights.think))
	}
}

// client.with opens a session on p, points the client at the named stream, calls the given function, and then ends the
// session.
func (c *client) with(p *process, name string, use func(*client)) {
	if !p.connect() {
		return
	}
	defer p.sessions.Done()
	c.session, c.name = newSession(p), name
	use(c)
	c.leave()
}

// visit makes some statements in a session.
func (c *client) visit() {
	c.session.options.ClosesToRelease = c.number%2 == 0
	c.session.options.SharesSession = c.world.options.Seed%4 == 1
	for range 1 + c.random.IntN(30) {
		if c.session.process.serving.Err() != nil || c.world.stopping() {
			break
		}
		if c.next == 0 && c.random.IntN(4) == 0 {
			c.name = c.pick()
		}
		c.act()
		time.Sleep(about(c.random, c.world.weights.think))
	}
}

// leave ends the session, usually cleanly. Sometimes it first resets the session, as a connection pool would. A client
// with a token keeps relying on its leases after a reset or a close, unless it has set ClosesToRelease and closes
// without a reset.
func (c *client) leave() {
	s := c.session
	inOrder := s.process.serving.Err() == nil && c.random.IntN(5) > 0
	reset := inOrder && !c.patient && c.world.options.Seed%3 == 1
	if inOrder && (c.attempt.IsZero() || s.options.ClosesToRelease && !reset) {
		c.world.history.giveUp(s, c.world.now())
	}
	<-c.world.calls.start(fmt.Sprintf("client %d leaves %s", c.number, s.process), func() {
		ctx, cancel := context.WithTimeout(s.process.serving, 5*time.Second)
		defer cancel()
		failed := reset && s.claims.Reset(ctx) != nil
		s.claims.Close(ctx, inOrder && !failed)
	})
}

// act makes a random statement, according to the weights.
func (c *client) act() {
	next := c.next
	c.next = 0
	if next == 0 || c.random.IntN(4) == 0 {
		next = c.world.weights.verbs.draw(c.random)
	}
	switch next {
	case create:
		c.create()
	case drop:
		c.drop()
	case rename:
		c.rename()
	case claim:
		c.claim()
	case renew:
		c.renew()
	case insert:
		c.insert()
	case release:
		c.release()
	case read:
		c.read(c.random.IntN(2) == 0)
	case trim:
		c.trim()
	case move:
		c.move()
	case grant:
		c.grant()
	case view:
		c.view()
	}
}

// follow chooses the next statement, if the outcome of s suggests one.
func (c *client) follow(s *statement) {
	switch {
	case s.outcome == missing, s.outcome == done && (s.verb == drop || s.verb == rename):
		c.next = create
	case engine.KindOf(s.err) == engine.KindNotClaimed:
		c.next = claim
	}
}
