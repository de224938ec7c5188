package client

import (
	"context"
	"strconv"
	"time"
)

// scout decides whether a claim should leave a silent session, and prepares the session to move to.
//
// A renewal needs one round trip and no disk, while a move needs a login and several syncs. A move also cannot be
// taken back, because its CLAIM fences the old session. So a claim keeps a silent session open and goes on reading
// from it, while the scout logs in on another node. The scout asks that node for its step, the time of one sync
// plus one round trip between nodes, from which it estimates the cost of the move:
//
//	old session   ── silence ──┤ frozen or late ······················┤ closed, unless it has answered
//	scout                      ├ login ┤├ walle.step_ms ┤ time enough? ├ CLAIM …
//
// If all nodes stall, or the network is slow, the old session answers before the login ends. If disks are slow,
// the scout waits, if necessary until the lease ends. The silent node may still answer, whereas a move that ends
// too late is certain to lose the claim.
type scout struct {
	client   *Client
	service  string // the service of the claims that would move
	lease    time.Duration
	deadline func() time.Duration // when a move has to end, by now(); forever if no claim has been granted yet
	noteStep func(time.Duration)
}

const (
	// moveSteps is how many steps the two writes of a CLAIM take. When many claims move at once, each write waits
	// for three syncs: one until the node has room for another batch, one that began just before that batch, and
	// its own.
	moveSteps = 6
	// moveTrips counts the client's round trips in a move: the scout's query and the CLAIM.
	moveTrips = 2
	// minLeaseSteps is the shortest lease that the manual allows, in steps. On slower nodes a claim waits even if
	// a move would just fit, because the move would have no reserve for a slower sync, a pause of the next node,
	// or a third write to a member that has missed an append.
	minLeaseSteps = 20
)

// suspect is a session that the watchdog would leave.
type suspect struct {
	*conn
	since time.Duration // since when the session has been silent, by now()
	why   error
}

// isAppending reports whether the node is alive and slow disks explain its silence. The append would then take
// just as long on any other node. An append usually waits for two syncs. It is given twice as long if the lease
// allows that (canWait), but no more, because the node may also be cut off from its peers.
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

// movePays reports whether a move to next would help, and would end in time. The node may have to test an idle
// disk before it can report its step. That wait counts as the move's first step, because the CLAIM then finds no
// sync under way.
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
