package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// sessionPool hands out the seats of shared sessions. A seat is one partition's virtual connection within such a
// session. Claims and LISTEN use separate pools, because a claim's session detects a stall by silence, and
// notifications would break that silence.
type sessionPool struct {
	client  *Client
	prepare func(*conn) error   // runs on each new session
	cleanUp func(stream) string // the statements to run when a seat is closed
	// width is how many sessions the pool opens even though none is full, so that statements run in parallel.
	width  int
	window *window // shared by all its claims, including those that have their own sessions

	lease     atomic.Int64 // the shortest lease of its claims; zero if it has none
	claimTime atomic.Int64 // how long the quickest CLAIM has taken; zero before the first
	slowest   atomic.Int64 // how long the slowest of the recent requests has taken
	// steps tracks recent steps, as nodes report them or as renewals measure them. A step is the time of one sync plus
	// one round trip between nodes. Claims that have their own sessions contribute too.
	steps  pace
	held   atomic.Int64 // how many claims it has
	seated atomic.Int64 // counts the seats, to give their statements different names

	ctx     context.Context // outlasts the client's context, because claims still resign after that has ended
	stop    context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards sessions
	sessions []*sharedSession
}

const (
	// fewSeats is how many seats every session must have before a pool below its width opens another session.
	fewSeats = 16
	// maxSeats is well below a session's limit of 1,000 channels, of which a partition takes two.
	maxSeats = 350
)

func newClaimPool(c *Client, lease time.Duration) *sessionPool {
	p := &sessionPool{client: c, width: 6, window: newWindow(maxSharedWindow), cleanUp: func(stream) string { return "" }}
	p.prepare = func(conn *conn) error {
		if _, err := conn.query("SET walle_client.shares_session = on"); err != nil {
			return err
		}
		return conn.declare(AnyService)
	}
	p.lease.Store(int64(lease))
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

func newListenPool(c *Client, batchInterval time.Duration) *sessionPool {
	p := &sessionPool{client: c, width: 3}
	p.prepare = func(conn *conn) error {
		_, err := conn.query(fmt.Sprint("SET walle_client.batch_interval = ", batchInterval.Milliseconds()))
		return err
	}
	p.cleanUp = func(s stream) string { return "UNLISTEN " + s.sql() + "; UNLISTEN " + (writerChannel + s).sql() }
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// close ends the sessions. No seat may be in use.
func (p *sessionPool) close() {
	p.stop()
	p.running.Wait()
}

// lower sets v to d if d is less than v, or if v is zero.
func lower(v *atomic.Int64, d time.Duration) {
	for old := v.Load(); (old == 0 || int64(d) < old) && !v.CompareAndSwap(old, int64(d)); old = v.Load() {
	}
}

// leaseShare returns the n-th part of the lease, within the limits of a claim's watchdog.
func (p *sessionPool) leaseShare(n int64) time.Duration {
	if lease := p.lease.Load(); lease != 0 {
		return min(max(time.Duration(lease/n), 2*claimProbeAfter), patience)
	}
	return patience
}

// probeAfter is longer than for a single claim, because a false alarm moves hundreds of claims. It grows with the load
// of renewals, because a node that is busy with renewals answers probes more slowly than an idle witness.
func (p *sessionPool) probeAfter() time.Duration {
	return min(max(p.leaseShare(10)/2, 2*p.steps.recent()), p.leaseShare(10))
}

// watch sets how long a session waits for a reply. When a renewal is sent, half of the lease is left. That is
// enough time for two shared sessions to fail in turn, and for the claim to then move to its own session. While
// replies are slow it waits longer: the cluster is overloaded then, and moves would only add to that.
func (p *sessionPool) watch(s *sharedSession) {
	conn, lease := s.conn, time.Duration(p.lease.Load())
	if lease == 0 {
		conn.watch(p.probeAfter(), listenPatience)
		return
	}
	slowest := max(time.Duration(p.slowest.Load()), p.steps.recent())
	conn.watchWithin(p.probeAfter(), max(p.leaseShare(10), 4*slowest), max(lease*2/5, p.leaseShare(4)))
	if conn.scout == nil || conn.scout.lease != lease {
		conn.scout = &scout{client: p.client, service: AnyService, lease: lease, deadline: s.moveBy, noteStep: p.steps.note}
	}
}

// listenPatience is long, since no lease depends on a LISTEN, and the node limits it by itself.
const listenPatience = 3 * patience

// turnPatience is how long a seat waits for its turn. That is longer than a healthy session waits for a reply, so that a
// stall is blamed only on the seat that causes it.
func (p *sessionPool) turnPatience() time.Duration {
	if p.lease.Load() == 0 {
		return forever
	}
	return p.leaseShare(10) * 3 / 2
}

// isSlow reports whether the claims of a session would lose their leases if they moved one after the other.
func (p *sessionPool) isSlow() bool { return p.steps.recent() > p.leaseShare(40) }

// cheapRenewals is a rate of renewals per second that puts almost no load on an idle cluster.
const cheapRenewals = 200

// beat returns the time between the renewals of a claim. It is a tenth of the lease, as for a single claim. If
// that would cause many renewals and a move would be quick, it is a quarter of the lease.
func (p *sessionPool) beat(lease time.Duration) time.Duration {
	if rate := float64(p.held.Load()) / (lease / 10).Seconds(); rate > cheapRenewals && !p.isSlow() {
		return lease / 4
	}
	return lease / 10
}

// isCalm reports whether this is a good time for moves that can wait: the nodes are far from slow, and no CLAIM is running.
func (p *sessionPool) isCalm() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	isClaiming := func(s *sharedSession) bool { return s.ctx.Err() == nil && len(s.turn) > 0 }
	return p.steps.recent() < p.leaseShare(40)*3/4 && !slices.ContainsFunc(p.sessions, isClaiming)
}

// strain is how long a campaign should wait, because replies have been slow enough to endanger the present claims.
// The few campaigns of a hand-over do not wait: the old leader sets their pace, and its commands are paused meanwhile.
func (p *sessionPool) strain(campaigns int) time.Duration {
	if campaigns <= maxHandOvers {
		return 0
	}
	return min(time.Duration(p.slowest.Load())-p.leaseShare(10)/2, p.leaseShare(10))
}

// noteReply records how long a request has taken.
func (p *sessionPool) noteReply(took time.Duration, claimed bool) {
	p.slowest.Store(max(int64(took), p.slowest.Load()/32*31))
	if claimed {
		lower(&p.claimTime, took)
		p.steps.note(took / 2) // a CLAIM syncs twice
	}
}

// capacity is how many seats a session has. If a CLAIM is slow, as between regions, there are fewer seats, so that
// all claims of a session can move within a small part of the lease.
func (p *sessionPool) capacity() int {
	if claimTime := p.claimTime.Load(); claimTime != 0 {
		return int(min(max(p.lease.Load()/8/claimTime, fewSeats), maxSeats))
	}
	return maxSeats
}

// connect returns a connection whose socket is a seat.
func (p *sessionPool) connect(ctx context.Context, name stream) (*conn, error) {
	seat := p.reserve(name)
	select {
	case <-seat.session.opened:
	case <-seat.ctx.Done():
		return nil, context.Cause(seat.ctx)
	case <-ctx.Done():
		seat.closeWith("")
		return nil, temporaryError{ctx.Err()}
	}
	return &conn{
		client: p.client, host: seat.session.conn.host, socket: seat, wire: pgproto3.NewFrontend(seat, seat),
		declared: true, prefix: fmt.Sprint(p.seated.Add(1), "_"),
	}, nil
}

// splitLocked separates the sessions that are needed, with room for one more seat, from those that have become surplus.
func (p *sessionPool) splitLocked() (needed, surplus []*sharedSession) {
	p.sessions = slices.DeleteFunc(p.sessions, func(s *sharedSession) bool { return s.ctx.Err() != nil })
	seats := 0
	for _, s := range p.sessions {
		seats += s.occupied()
	}
	n := min(max(seats/p.capacity()+1, p.width), len(p.sessions))
	return p.sessions[:n], p.sessions[n:]
}

// shrink closes the surplus sessions that are empty, and returns the others, which their claims should leave.
func (p *sessionPool) shrink() (emptying []*sharedSession) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, surplus := p.splitLocked()
	for _, s := range surplus {
		if s.occupied() == 0 {
			s.end(nil)
		} else {
			emptying = append(emptying, s)
		}
	}
	return emptying
}

// reserve takes a seat in the emptiest session, or in a new one.
func (p *sessionPool) reserve(name stream) *seat {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sessions {
		s.evict(name)
	}
	needed, _ := p.splitLocked()
	var chosen *sharedSession
	fewest := p.capacity()
	if len(needed) < p.width {
		fewest = fewSeats
	}
	for _, s := range needed {
		if n := s.occupied(); n < fewest {
			chosen, fewest = s, n
		}
	}
	if chosen == nil {
		chosen = newSharedSession(p)
		p.sessions = append(p.sessions, chosen)
		p.running.Go(chosen.run)
	}
	seat := &seat{session: chosen, stream: name, arrived: make(chan struct{}, 1)}
	seat.ctx, seat.leave = context.WithCancelCause(chosen.ctx)
	chosen.mu.Lock()
	defer chosen.mu.Unlock()
	chosen.seats[name] = seat
	return seat
}
