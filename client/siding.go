package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// siding is a second connection to a node, on which claims renew by their tokens. Answers keep their order, so a RENEW in a
// claim's own session waits for the syncs of the appends before it, or for a large transfer (bypass.go). The claims of a
// client take turns, because a login for each of a thousand partitions would add to an overload.
type siding struct {
	client  *Client
	host    int32
	users   atomic.Int32 // the last one closes the connection
	renewed atomic.Int64 // when a renewal has last succeeded, by now()

	mu   sync.Mutex // is held while conn is used
	conn *conn      // may be nil
}

func (c *Client) siding(host int32) *siding {
	s, _ := c.sidings.LoadOrStore(host, &siding{client: c, host: host})
	return s.(*siding)
}

// maybeRenewOnSiding starts a renewal if the link's own is unanswered, and appends may be the cause. In a shared session, those
// may be the appends of another claim.
func (l *link) maybeRenewOnSiding(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.requests, func(r request) bool { return r.appends != nil || l.conn.isShared() }) {
		return
	}
	if !l.renewing || l.onSiding.Swap(true) {
		return
	}
	attempt := l.candidate.attempt
	l.bypasses.Go(func() {
		defer l.onSiding.Store(false)
		l.conn.client.siding(l.conn.host).renew(ctx, l.Claim, attempt)
	})
}

// keepOpen keeps the connection between renewals, until release is called.
func (s *siding) keepOpen() (release func()) {
	s.users.Add(1)
	return func() {
		if s.users.Add(-1) > 0 {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.conn != nil {
			s.conn.terminate()
			s.conn = nil
		}
	}
}

// renew reports whether it has renewed a claim. A balancer may have chosen another node, and one of release 0.4 lacks the
// statement. The claim's own connection reports all errors that matter.
func (s *siding) renew(ctx context.Context, c *Claim, attempt int64) bool {
	defer s.keepOpen()()
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if s.conn == nil || s.conn.closed.Load() {
		if s.conn, _ = s.client.connectTo(ctx, s.host); s.conn == nil {
			return false
		}
		s.conn.watch(patience, patience) // the claim's own connection probes the node
	}
	defer context.AfterFunc(ctx, s.conn.close)()
	asked := now()
	renewed, err := s.conn.query("RENEW "+c.candidate.object()+" WITH (token = $1, attempt = $2)", c.candidate.token, attempt)
	if err != nil {
		s.conn.terminate()
		return false
	}
	c.renewed(renewal{asked, milliseconds(renewed.row[validColumn])})
	s.renewed.Store(int64(now()))
	return true
}
