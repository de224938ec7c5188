package logical

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// listen takes the subscriber's feedback:
//
//	r  written:8  flushed:8  applied:8  time:8  wants a reply:1
//	h  …          is about vacuum, and means nothing here
func (s *Sender) listen(ctx context.Context) error {
	for {
		m, err := s.Client.Receive(ctx)
		switch {
		case err != nil:
			return err
		case len(m) == 34 && m[0] == 'r':
			s.noteFeedback(m[1:])
		case len(m) == 0 || m[0] != 'h':
			return pgerror.Protocol("invalid standby message")
		}
	}
}

func (s *Sender) noteFeedback(m []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, known := range []*LSN{&s.status.Written, &s.status.Flushed, &s.status.Applied} {
		*known = max(*known, s.reachedLocked(LSN(binary.BigEndian.Uint64(m[8*i:]))))
	}
	s.reported = max(s.reported, LSN(binary.BigEndian.Uint64(m)))
	s.busyAt, s.unheard = time.Now(), 0
	s.status.RepliedAt = s.busyAt
	if m[32] != 0 {
		select {
		case s.asked <- struct{}{}:
		default:
		}
	}
}

// reachedLocked returns a position that a subscriber has certainly reached, given that it has reported the position l
// (R5, R7).
func (s *Sender) reachedLocked(l LSN) LSN {
	switch l = resolve(s.Plugin, l); {
	case l.IsVague():
		return 0
	case !l.isExact():
		l, s.guessed = l-min(l, s.reach), true
	}
	return min(l, s.status.Sent)
}

// confirm stores what the subscriber has flushed.
func (s *Sender) confirm(ctx context.Context) error {
	tick := time.NewTicker(confirmInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := s.confirmOnce(ctx); err != nil {
			return err
		}
	}
}

// confirmOnce stores the subscriber's position once. It ignores the cancellation of ctx, because a client that
// confirms entries and then disconnects expects not to get them again.
func (s *Sender) confirmOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
	defer cancel()
	s.mu.Lock()
	flushed, guessed := s.status.Flushed.Entry(), s.guessed
	s.mu.Unlock()
	if guessed { // round down to a whole transaction, or the next start could send only the second half of one
		var err error
		if flushed, err = s.Source.WholeGroups(ctx, flushed); err != nil {
			return err
		}
	}
	return s.Source.Confirm(ctx, flushed)
}

// keepAlive answers the subscriber's requests for a keepalive, and periodically asks for a reply. The replies show
// that an idle subscriber is alive, and that its apply worker is not waiting for a table (see Sync).
func (s *Sender) keepAlive(ctx context.Context) error {
	interval := keepaliveInterval
	if s.Timeout > 0 {
		interval = min(interval, s.Timeout/4)
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		wantsReply := false
		select {
		case <-ctx.Done():
			return nil
		case <-s.asked:
		case <-tick.C:
			wantsReply = true
		}
		if s.Timeout > 0 && s.idleFor() >= s.Timeout {
			return pgerror.Newf(pgerrcode.ConnectionFailure, "terminating replication because of a timeout").
				WithDetail("The subscriber has not answered for %v, which is wal_sender_timeout.", s.Timeout)
		}
		if err := s.sendKeepalive(wantsReply); err != nil {
			return err
		}
	}
}

func (s *Sender) idleFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.busyAt)
}
