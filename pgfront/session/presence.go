package session

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/query/pgerror"
)

// A client that gets no answer closes its connection, and later sends its rows to another node. The rows that it sent
// to this node may still be in the socket. Appends to a shared stream are not fenced by a claim, so they have to
// expire instead. A session passes an append to the sequencer only if its client was still connected a short while
// ago.
//
// Usually the operating system knows whether the client is connected. But if the client has filled the socket, its
// FIN is queued behind its data, which the client's machine keeps sending. In that case the session sends a notice as
// a probe. A closed socket answers with a TCP reset.

const (
	// minSilence is the lower bound on how recently the client must have been connected, however short append_timeout
	// is.
	minSilence = time.Second
	// The buffers at both ends of a connection usually hold more than minBacklog, and less than maxBacklog.
	minBacklog, maxBacklog = 32 << 10, 16 << 20
)

// presence records when a session's client was last known to be connected.
type presence struct {
	session *Session
	seen    time.Time // when the client was last known to be connected
	looked  time.Time // when the socket's state was last queried
	peer    socket.Peer
}

// check returns an error unless the client was connected within the timeout of its appends.
func (p *presence) check(ctx context.Context) error {
	s := p.session
	now, silence := time.Now(), max(s.settings.AppendTimeout(), minSilence)
	if silence == settings.Unlimited {
		silence = settings.DefaultAppendTimeout
	}
	if s.shared.outlivesClient || now.Sub(p.looked) < silence/4 && now.Sub(p.seen) < silence {
		return nil
	}
	peer, known := s.conn.Peer()
	if !known {
		return nil
	}
	woke := s.node.pauses.lastEnd()
	p.note(now, peer, woke.After(p.seen) && woke.After(s.since))
	if now.Sub(p.seen) < silence || !peer.Closed && now.Sub(s.since) < silence {
		return nil
	}
	if !peer.Closed && answersProbe(ctx, s, peer, silence) {
		p.seen = time.Now() // this time is later than the end of the last pause
		return nil
	}
	if ctx.Err() != nil {
		return &engine.Error{Kind: engine.KindCancelled, Err: context.Cause(ctx)}
	}
	return &engine.Error{Op: "append", Kind: engine.KindNoQuorum,
		Detail: "The append has expired: its client seems to be gone."}
}

// note updates p.seen from the socket's current state. New data do not always prove that the client is connected. After
// a pause of the node, or if the socket may have been full at the last check, the data may be old, with a FIN still
// queued behind them.
func (p *presence) note(now time.Time, peer socket.Peer, paused bool) {
	seen, received := p.seen, peer.Received-p.peer.Received
	switch prompt := !paused && p.peer.Unread < minBacklog; {
	case prompt && !peer.Closed && (peer.Unread == 0 || p.peer.Unread+received < minBacklog):
		seen = now
	case prompt && peer.Closed: // a client need not wait for its answer
		seen = now.Add(-peer.Quiet)
	case peer.Acknowledged > p.peer.Acknowledged, received > maxBacklog:
		seen = p.looked
	}
	if seen.After(p.seen) {
		p.seen = seen
	}
	p.looked, p.peer = now, peer
}

// probe is a notice, because that is the only message that all drivers accept during COPY.
var probe = &pgerror.Error{Code: pgerrcode.SuccessfulCompletion, Message: "checking that the client is still connected"}

// answersProbe sends a probe, and reports whether the client's socket is still open. The parameter before is the
// socket's state from just before the probe.
func answersProbe(ctx context.Context, s *Session, before socket.Peer, silence time.Duration) bool {
	s.out.Notify("DEBUG", probe)
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	for delay := (backoff.Delay{Min: time.Millisecond, Max: 20 * time.Millisecond}); ctx.Err() == nil; {
		backoff.Sleep(ctx, delay.Next())
		switch peer, known := s.conn.Peer(); {
		case !known || peer.Closed:
			return false
		case peer.Acknowledged > before.Acknowledged, peer.Blocked:
			// If the client had closed its socket with unread data, its machine would have sent a reset.
			return true
		}
	}
	return false
}

// pauses notices when the whole process has not run, as after SIGSTOP or while the machine swaps.
type pauses struct {
	mu    sync.Mutex // guards what follows
	tick  time.Time  // when the process was last seen to run
	ended time.Time  // when the last pause ended
}

// pauseTick is how often the process records that it is running. A gap of more than two ticks counts as a pause.
const pauseTick = minSilence / 2

// watch runs until stop is closed.
func (p *pauses) watch(stop <-chan struct{}) {
	for {
		p.lastEnd()
		select {
		case <-stop:
			return
		case <-beat.After(pauseTick):
		}
	}
}

// lastEnd returns when the last pause has ended, which may be now. It is zero if there was none.
func (p *pauses) lastEnd() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.tick.IsZero() && now.Sub(p.tick) > minSilence {
		p.ended = now
	}
	p.tick = now
	return p.ended
}
