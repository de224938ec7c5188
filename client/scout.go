package client

import (
	"context"
	"strconv"
	"time"
)

// A renewal needs no disk and one round trip, while a move needs a login and several syncs. And a move cannot be taken
// back, since its CLAIM fences the old session. So a claim keeps a silent session open, and goes on reading from it, while a
// scout logs in on another node and asks how slow that is:
//
//	old session   ── silence ──┤ frozen or late ······················┤ closed, unless it has answered
//	scout                      ├ login ┤├ walle.step_ms ┤ time enough? ├ CLAIM …
//
// If all nodes stall, or the network is slow, the answer comes before the login ends. If disks are slow, the scout waits,
// if need be until the lease ends: the silent node may yet answer, while a move that ends too late loses the claim for certain.
type scout struct {
	client   *Client
	service  string // of the claims that would move
	lease    time.Duration
	deadline func() time.Duration // when a move has to end, by now(); forever if no claim has been granted yet
	noteStep func(time.Duration)
}

const (
	// moveSteps is for the two writes of a CLAIM. When many claims move at once, each write waits for three syncs: one until
	// the node has room for another batch, one that has begun just before that batch, and its own.
	moveSteps = 6
	// moveTrips is for the scout's question and the CLAIM.
	moveTrips = 2
	// minLeaseSteps is what the manual asks of a lease. On slower nodes a claim waits even if a move would just fit. It would
	// have no reserve for a slower sync, a pause of the next node, or a third write to a member that has missed an append.
	minLeaseSteps = 20
)

// suspect is a session that the watchdog would leave.
type suspect struct {
	*conn
	since time.Duration // it has been silent, by now()
	why   error
}

// isAppending reports whether the node runs, and slow disks explain its silence. The append would then take as long on any
// node. It usually waits for two syncs, and gets more while the lease allows that: the node may also be cut off from its peers.
func (s suspect) isAppending(ctx context.Context, step time.Duration, canWait bool) bool {
	limit := step * 5 / 2
	if canWait {
		limit *= 2
	}
	return s.why == errLate && now()-s.since < limit && answers(ctx, s.redial, step/2)
}

// find returns when it is time to leave a silent session, or when ctx ends. next is the session to move to, if there is one.
func (s *scout) find(ctx context.Context, silent suspect) (next *conn) {
	for pause := time.Duration(0); sleep(ctx, pause); pause = min(s.lease/20, time.Second) {
		s.client.avoid(silent.host)
		next, err := s.client.connect(ctx)
		if hasCode(err, "53300") { // the silent session may hold the last connection slot
			return nil
		}
		if err != nil {
			continue
		}
		if s.prefers(ctx, next, silent) {
			return next
		}
		s.client.avoid(next.host)
		next.terminate()
	}
	return nil
}

// prefers reports whether a move to next is the better bet.
func (s *scout) prefers(ctx context.Context, next *conn, silent suspect) bool {
	longSilent := now()-silent.since > s.lease/2
	switch {
	case longSilent && s.deadline() == forever:
		return true // there is no lease to lose
	case !longSilent && next.host == silent.host && len(s.client.hosts) > 1:
		return false // the other nodes stall, and a CLAIM would wait for them too
	}
	stop := context.AfterFunc(ctx, next.close)
	return s.movePays(ctx, next, silent) && stop()
}

// movePays reports whether a move to next would help, and end in time. If the node has to test an idle disk before it tells
// its step, that wait counts as the move's first step, since the CLAIM then finds no sync under way.
func (s *scout) movePays(ctx context.Context, next *conn, silent suspect) bool {
	began := now()
	if next.declare(s.service) != nil {
		return false
	}
	asked := now()
	step, err := next.step()
	if err != nil {
		return false
	}
	s.noteStep(step)
	cost, tested := moveSteps*step+moveTrips*(asked-began), min(now()-asked, step)
	if canWait := now()+cost+s.lease/10 < s.deadline(); silent.isAppending(ctx, step, canWait) {
		return false
	}
	if minLeaseSteps*step <= s.lease && now()+cost-tested < s.deadline() {
		return true
	}
	if int64(now()) >= s.client.nextStayNote.Load() {
		s.client.nextStayNote.Store(int64(now() + warnEvery))
		s.client.log().Info("walle: a claim waits for its silent node, because a move needs a longer lease",
			"node", silent.socket.RemoteAddr(), "step", step, "lease", s.lease)
	}
	return false
}

// step returns how long a sync and a round trip between the nodes take.
func (c *conn) step() (time.Duration, error) {
	shown, err := c.query("SELECT current_setting('walle.step_ms', true)")
	if err != nil {
		return 0, err
	}
	ms, _ := strconv.Atoi(string(shown.row[0]))
	return time.Duration(ms) * time.Millisecond, nil
}
