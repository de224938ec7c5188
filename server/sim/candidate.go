package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/tenure"
)

// candidate is a program in a run with elections. It follows the loop of docs/guide/leader.md.
type candidate struct {
	elections *elections
	number    int
	random    *rand.Rand
	attempt   replication.Attempt // zero if it has no token
	orders    chan order          // capacity 1
}

// order is what an incident asks of the leader.
type order string

const (
	orderRelease order = "release"
	orderHang    order = "hung leader"
	orderMove    order = "move of a session"
)

// lockTimeouts are the values of lock_timeout that the guide and the client libraries use.
var lockTimeouts = [...]time.Duration{2 * time.Second, 500 * time.Millisecond}

var (
	errLockTimeout = errors.New("lock timeout")
	errMoves       = errors.New("the program moves to another node")
)

func newCandidate(e *elections, number int) *candidate {
	c := &candidate{elections: e, number: number, random: e.world.chance(forClients, uint64(number)), orders: make(chan order, 1)}
	if e.Moves && c.random.IntN(2) == 0 {
		c.attempt = replication.Attempt{Program: [16]byte{byte(number)}, Number: 1}
	}
	return c
}

func (c *candidate) String() string { return fmt.Sprint("program ", c.number) }

func (c *candidate) run() {
	for w := c.elections.world; !w.stopping(); time.Sleep(time.Millisecond) {
		p := w.hosts[c.random.IntN(len(w.hosts))].running()
		if p == nil || !p.connect() {
			continue
		}
		if s := newSession(p); caughtUp(s.catalog) {
			c.ended(p, c.lead(p.serving, s))
			s.claims.Close(p.serving, false)
		}
		p.sessions.Done()
	}
}

// ended tells the tenure.Watch why the candidate's session has ended.
func (c *candidate) ended(p *process, err error) {
	c.elections.world.tell("%s leaves %s: %v", c, p, err)
	c.elections.note(func(watch *tenure.Watch, now time.Duration) {
		if watch.Writer() == c.number && (err == errMoves || p.serving.Err() != nil) {
			if !c.attempt.IsZero() {
				return
			}
			watch.Depose(now, tenure.NodeFailed)
		}
		watch.Lost(now, c.number, err)
	})
}

// lead claims the stream in a session, and then acts as its leader until an error or an order ends the session.
func (c *candidate) lead(ctx context.Context, s *session) error {
	e, w := c.elections, c.elections.world
	claim, err := c.claim(ctx, s)
	if err != nil {
		return err
	}
	w.tell("%s has claimed on %s in term %d", c, s.process, claim.Term())
	if e.writer() == c { // it was already the leader, and has moved to this session
		c.leads(s.process.trusts(claim))
	}
	for appends := c.random.IntN(2) == 0; ; {
		asked := w.now()
		if _, _, err := s.renew(ctx, contested); err != nil {
			return err
		}
		c.leads(asked + e.Lease/4*3)
		if appends {
			if _, err := s.insert(ctx, contested, [][]byte{[]byte("1")}, func(engine.AppendResult) {}); err != nil {
				return err
			}
		}
		select {
		case o := <-c.orders:
			if err := c.obey(ctx, s, claim, o); err != nil {
				return err
			}
		case <-time.After(asked + e.Lease/10 - w.now()):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *candidate) leads(until time.Duration) {
	c.elections.note(func(watch *tenure.Watch, now time.Duration) { watch.Leads(now, c.number, until) })
}

// claim repeats CLAIM for as long as it runs into lock_timeout.
func (c *candidate) claim(ctx context.Context, s *session) (*engine.Claim, error) {
	s.options.Quiet = true
	for {
		if !c.attempt.IsZero() {
			c.attempt.Number++
		}
		s.options.Attempt = c.attempt
		limited, cancel := s.engine.Patience.WithLockTimeout(ctx, lockTimeouts[c.elections.world.options.Seed%2], errLockTimeout)
		claim, _, err := s.claim(limited, contested, engine.Wait)
		cancel()
		if err == nil || context.Cause(limited) != errLockTimeout {
			return claim, err
		}
	}
}

// obey carries out an order. It returns an error if the order ends the session.
func (c *candidate) obey(ctx context.Context, s *session, claim *engine.Claim, o order) error {
	e := c.elections
	e.world.tell("%s: %s", c, o)
	switch o {
	case orderMove:
		if c.attempt.IsZero() {
			return nil
		}
		return errMoves
	case orderRelease:
		e.note(func(watch *tenure.Watch, now time.Duration) { watch.Depose(now, tenure.Released) })
		_, _ = s.release(ctx, contested) // if the release fails, the watch notices the remaining lease
	case orderHang:
		e.note(func(watch *tenure.Watch, now time.Duration) { watch.Depose(now, tenure.Hung) })
		c.trimUntilReplaced(ctx, newSession(s.process), claim)
	}
	return errors.New(string(o))
}

// trimUntilReplaced keeps trimming the stream from a second session on the node of a hung leader, until the leader
// loses its claim. The trims must not keep the leader's lease alive.
func (c *candidate) trimUntilReplaced(ctx context.Context, s *session, claim *engine.Claim) {
	e := c.elections
	config := e.stream().Config.Number
	for first := replication.EntryID(2); ctx.Err() == nil && claim.Err() == nil && e.writer() == nil; first++ {
		if first <= claim.Commit()+1 {
			_, _ = s.trim(ctx, contested, first) // only its effect on the lease matters
		}
		time.Sleep(e.Lease / 2)
		if now := e.stream().Config.Number; now != config { // the cluster has moved the stream to balance its nodes
			config = now
			e.note((*tenure.Watch).Prolong)
		}
	}
}
