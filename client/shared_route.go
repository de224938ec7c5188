package client

import (
	"context"
	"slices"
	"sync"
	"time"
)

// route decides whether the claims of one partition use a shared session. A claim gets its own session for a while if
// it has held up a shared session, or if two shared sessions have failed under it in quick succession. In the second
// case several streams may have stalled. Each failure reveals only one of them, and the claim's lease would not last
// through that many failures.
type route struct {
	pool   *sessionPool
	stream stream

	mu         sync.Mutex    // guards what follows
	last       *conn         // the last connection; nil once staysAlone has judged it
	waryUntil  time.Duration // by now(); a failure before this time counts as the second in a row
	aloneUntil time.Duration
	aloneFor   time.Duration // doubles if the claim has to leave again soon
}

const maxAlone = 5 * time.Minute

// connect returns a seat in a shared session, or a session of the claim's own. A claim in a hurry prefers the latter,
// because a shared session runs one CLAIM after the other.
func (r *route) connect(ctx context.Context, inHurry bool) (session *conn, err error) {
	alone := r.staysAlone()
	if alone || inHurry {
		session, err = r.pool.client.connect(ctx)
	}
	if !alone && session == nil { // the nodes may have no connection slots left
		session, err = r.pool.connect(ctx, r.stream)
	}
	r.use(session)
	return session, err
}

// isInHurry reports whether a move has no time to wait for its turn in a shared session. The claims of a failed session
// all move at once, so for them the threshold is half of the one in sessionPool.isSlow.
func (r *route) isInHurry() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last != nil {
		if seat, shared := r.last.socket.(*seat); shared && seat.wasCutOff() {
			return r.pool.steps.recent() > r.pool.leaseShare(80)
		}
	}
	return r.pool.isSlow()
}

func (r *route) use(session *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = session
}

// staysAlone reports whether the claim should use its own session. It first judges how the last connection ended.
func (r *route) staysAlone() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		return now() < r.aloneUntil
	}
	seat, shared := r.last.socket.(*seat)
	soon := 4 * r.pool.leaseShare(10)
	switch {
	case !shared:
	case seat.blamed.Load() && now() < r.aloneUntil+r.aloneFor:
		r.aloneFor = min(2*r.aloneFor, maxAlone)
		r.aloneUntil = now() + r.aloneFor
	case seat.blamed.Load(), seat.wasCutOff() && now() < r.waryUntil:
		r.aloneFor = 2 * soon
		r.aloneUntil = now() + r.aloneFor
	case seat.wasCutOff():
		r.waryUntil = now() + soon
	}
	r.last = nil
	return now() < r.aloneUntil
}

// maxRejoins is how many claims return to shared sessions at a time.
const maxRejoins = 16

// gather brings some claims back to the shared sessions, unless the nodes are slow. Such a move risks the claim's
// lease, and its CLAIM holds up the session that it joins. Quick renewals say nothing about the disks, so gather first
// asks a node how long a sync takes.
func (p *sessionPool) gather(ctx context.Context, claims []*Claim) {
	emptying := p.shrink()
	claims = slices.DeleteFunc(slices.Clone(claims), func(c *Claim) bool { return !c.candidate.route.mayRejoin(c, emptying) })
	if len(claims) == 0 || !p.isCalm() {
		return
	}
	// The check must be quick, so that the leases are still fresh afterwards.
	ctx, cancel := context.WithTimeout(ctx, p.leaseShare(10))
	defer cancel()
	err := p.client.borrow(ctx, func(conn *conn) error {
		step, err := conn.step()
		p.steps.note(step)
		return err
	})
	if err != nil || !p.isCalm() {
		return
	}
	for _, c := range claims[:min(len(claims), maxRejoins)] {
		c.candidate.route.rejoin()
	}
}

// mayRejoin reports whether a claim should move to a shared session: its time alone is over, or its session is
// being emptied. It also requires a recent renewal, which shows that the stream works and leaves time for the
// move.
func (r *route) mayRejoin(claim *Claim, emptying []*sharedSession) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		return false
	}
	if seat, shared := r.last.socket.(*seat); shared && !slices.Contains(emptying, seat.session) {
		return false
	}
	return now() >= r.aloneUntil && claim.Remaining() >= claim.Lease()*5/8
}

// rejoin makes the claim move.
func (r *route) rejoin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last != nil {
		r.last.close()
		r.last, r.aloneUntil = nil, now()
	}
}
