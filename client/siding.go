package client

import (
	"context"
	"time"
)

// siding is a second connection to a node, on which claims renew by their tokens. It lets a renewal overtake the
// claim's other requests. A session answers in order, so a RENEW in the claim's own session waits for the syncs of
// earlier appends, and for any large append or result. At 10 Mbit/s, the largest append takes longer than the
// default lease.
//
// The claims of a client share one siding, because a login for each of a thousand partitions would add to an
// overload.
type siding struct {
	client   *Client
	host     int32
	requests chan sidingRequest
	conn     *conn // nil while the siding is idle; run owns it
}

type sidingRequest struct {
	candidate *candidate
	attempt   int64
	result    chan renewal // has room for the one result, which is zero after a failure
}

const (
	// probeDelayPerByte postpones the watchdog's probe, which would queue behind a transfer on a slow link.
	probeDelayPerByte = 2 * time.Microsecond
	// transferPerByte allows for 1 Mbit/s to the node, and again from there to the members.
	transferPerByte = 16 * time.Microsecond
	// maxHoldUp is three times the default of append_timeout. A session that holds a RENEW up for longer has probably died
	// silently, and a leader that cannot append must not keep its lease.
	maxHoldUp = 30 * time.Second
	// maxSidingBatch keeps a batch of statements small enough for a socket's buffers, since the whole batch is sent
	// before any answer is read.
	maxSidingBatch = 256
)

// passTransfer keeps the claim alive during a large transfer on the connection busy, by renewing on a siding until stop
// is called. It does nothing for a small transfer. Each renewal also shows that the node reaches a majority, so the
// watchdog of busy keeps waiting.
func (c *Claim) passTransfer(busy *conn, bytes int64) (stop func()) {
	if bytes <= sharedGroupCost {
		return func() {}
	}
	busy.probeDelay.Store(bytes * int64(probeDelayPerByte))
	cancel := c.renewOnSiding(busy.host, time.Duration(bytes)*transferPerByte, func() { busy.uploaded.Store(int64(now())) })
	return func() {
		cancel()
		busy.probeDelay.Store(0)
	}
}

// renewOnSiding waits for a moment, and then renews the claim again and again, until stop is called or the limit has passed.
func (c *Claim) renewOnSiding(host int32, limit time.Duration, succeeded func()) (stop func()) {
	ctx, cancel := context.WithTimeout(c.life, limit)
	request := sidingRequest{c.candidate, c.candidate.attempt, make(chan renewal, 1)}
	every := min(c.renewEvery(), patience/3)
	c.onSiding.Go(func() {
		for pause := every / 2; sleep(ctx, pause); pause = every {
			if r := c.candidate.client.siding(host).renew(ctx, request); r.valid > 0 {
				c.renewed(r)
				succeeded()
			}
		}
	})
	return cancel
}

func (c *Client) siding(host int32) *siding {
	s, known := c.sidings.LoadOrStore(host, &siding{client: c, host: host, requests: make(chan sidingRequest)})
	if !known {
		_ = c.spawn(s.(*siding).run) // the claims of a closed client are about to end
	}
	return s.(*siding)
}

// renew returns zero if it fails. The claim's own connection reports all errors that matter.
func (s *siding) renew(ctx context.Context, r sidingRequest) (result renewal) {
	select {
	case s.requests <- r:
	case <-ctx.Done():
	}
	select {
	case result = <-r.result:
	case <-ctx.Done():
	}
	return result
}

// run sends the requests that have waited together in one round trip, until the client is closed.
func (s *siding) run() {
	defer s.hangUp()
	var idle <-chan time.Time
	for {
		select {
		case first := <-s.requests:
			for batch := s.collect(first); len(batch) > 0; {
				batch = s.send(batch)
			}
			idle = time.After(spareTime)
		case <-idle:
			s.hangUp()
		case <-s.client.ctx.Done():
			return
		}
	}
}

func (s *siding) collect(batch ...sidingRequest) []sidingRequest {
	for len(batch) < maxSidingBatch {
		select {
		case r := <-s.requests:
			batch = append(batch, r)
		default:
			return batch
		}
	}
	return batch
}

// send sends a batch of renewals, and delivers their results. One renewal may end the connection, for example if
// its stream has no majority. send then returns the requests that were behind it.
func (s *siding) send(batch []sidingRequest) (rest []sidingRequest) {
	if !s.connect() {
		for _, r := range batch {
			r.result <- renewal{}
		}
		return nil
	}
	defer context.AfterFunc(s.client.ctx, s.conn.close)()
	asked, worked := now(), false
	for _, r := range batch {
		s.conn.send("RENEW "+r.candidate.object()+" WITH (token = $1, attempt = $2)", r.candidate.token, r.attempt)
	}
	for ; len(batch) > 0 && !s.conn.closed.Load(); batch = batch[1:] {
		var result renewal
		if _, rows, err := s.conn.rows(); err == nil {
			result, worked = renewal{asked, milliseconds(rows[0][validColumn])}, true
		}
		batch[0].result <- result
	}
	if !worked { // a balancer may have chosen another node
		s.hangUp()
	}
	return batch
}

func (s *siding) connect() (ok bool) {
	if s.conn != nil && !s.conn.closed.Load() {
		return true
	}
	var err error
	if s.conn, err = s.client.connectTo(s.client.ctx, s.host); err != nil {
		return false
	}
	s.conn.watch(patience, patience) // the claims' own connections probe the node
	return true
}

func (s *siding) hangUp() {
	if s.conn != nil {
		s.conn.terminate()
		s.conn = nil
	}
}
