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
// If all nodes stall, or the network is slow, the answer comes before the login ends. If disks are slow, the scout waits.
type scout struct {
	client *Client
	lease  time.Duration
	// deadline returns by when a move has to end. Both times are by now().
	deadline func(silentSince time.Duration) time.Duration
}

// A CLAIM syncs twice, and each sync may have to wait for one that is under way. A RENEW follows it.
const moveSteps, moveTrips = 4, 2

// maxAppendTime is the default of append_timeout. A session that is silent for longer has probably died, even if its node
// renews on a siding.
const maxAppendTime = 10 * time.Second

// find returns when it is time to leave a session that has been silent since a time of now(), or when ctx ends. next is the
// session to move to, if there is one.
func (s *scout) find(ctx context.Context, silent *conn, since time.Duration) (next *conn) {
	for pause := time.Duration(0); sleep(ctx, pause); pause = min(s.lease/20, time.Second) {
		s.client.avoid(silent.host)
		next, err := s.client.connect(ctx)
		if hasCode(err, "53300") { // the silent session may hold the last connection slot
			return nil
		}
		if err != nil {
			continue
		}
		if s.prefers(ctx, next, silent, since) {
			return next
		}
		s.client.avoid(next.host)
		next.terminate()
	}
	return nil
}

// prefers reports whether a move to next is the better bet.
func (s *scout) prefers(ctx context.Context, next, silent *conn, since time.Duration) bool {
	heard := since
	if renewed := time.Duration(s.client.siding(silent.host).renewed.Load()); renewed != 0 {
		heard = min(max(since, renewed), since+maxAppendTime)
	}
	hope := heard + s.lease/2 - now() // after that, the silent session is unlikely to answer at all
	if hope <= 0 {
		return true
	}
	if next.host == silent.host && len(s.client.hosts) > 1 { // the other nodes stall, and a CLAIM would wait for them too
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, hope)
	defer cancel()
	cost, ok := next.moveTime(ctx)
	if cost > s.lease/2 { // syncs that slow vary too much for the estimate, and the node is more likely slow than dead
		return false
	}
	return ok && now()+cost < s.deadline(since)
}

// moveTime estimates how long a claim would take to move to this session. Nodes before release 0.8 tell no step.
func (c *conn) moveTime(ctx context.Context) (cost time.Duration, ok bool) {
	stop := context.AfterFunc(ctx, c.close)
	defer stop()
	began := now()
	if c.declare() != nil {
		return 0, false
	}
	trip := now() - began
	shown, err := c.query("SELECT current_setting('walle.step_ms', true)")
	if err != nil {
		return 0, false
	}
	step, _ := strconv.Atoi(string(shown.row[0]))
	return moveSteps*time.Duration(step)*time.Millisecond + moveTrips*trip, stop()
}
