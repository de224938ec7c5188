package client

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestRefusalForSpace fails if a full disk ends a replica's claim, or lets a series go on behind a gap.
func TestRefusalForSpace(t *testing.T) {
	claim := newClaim(new(candidate), &grant{tail: 4, renewal: renewal{now(), time.Hour}}, nil)
	defer claim.expiry.Stop()
	g, l := newReign(nil, claim), newLink(claim, new(conn))
	send := func(s *series) *Pending {
		p, err := g.send(t.Context(), s, []byte("x"))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	reply := func(a answer) {
		if err := l.answered(a); err != nil {
			t.Fatal(err)
		}
	}
	refusal := func(code string) answer { return answer{err: newServerError(&pgproto3.ErrorResponse{Code: code})} }

	parts := new(series)
	refused := send(parts)
	l.nextBatch()
	inFlight := send(parts)
	l.nextBatch()
	unsent := send(parts)
	reply(refusal(codeDiskFull))
	_, later := g.send(t.Context(), parts, []byte("x"))
	for i, err := range []error{refused.err, inFlight.err, unsent.err, later} {
		if !hasCode(err, codeDiskFull) {
			t.Errorf("part %d has the outcome %v", i+1, err)
		}
	}

	next := send(new(series))
	sent := l.nextBatch()
	reply(refusal("22023"))
	reply(answer{term: 1})
	if !claim.Valid() || sent[0].first != 5 || next.position.Entry != 5 {
		t.Errorf("the next command was sent as %d, and is at %v; the claim: %v", sent[0].first, next.position, claim.ctx.Err())
	}
}

// quietSocket times out a number of times, and then has a byte.
type quietSocket struct {
	net.Conn
	timeouts  int
	meanwhile func()
}

func (s *quietSocket) SetReadDeadline(time.Time) error { return nil }

func (s *quietSocket) Read([]byte) (int, error) {
	if s.timeouts == 0 {
		return 1, nil
	}
	s.timeouts--
	s.meanwhile()
	return 0, os.ErrDeadlineExceeded
}

// TestProbesAreShared fails if a silent connection probes a node that is talking on another, or never probes.
func TestProbesAreShared(t *testing.T) {
	probes := func(signs uint64) int64 {
		var n atomic.Int64
		c := &conn{client: new(Client), redial: func(context.Context) (net.Conn, error) { n.Add(1); return nil, net.ErrClosed }}
		c.signsOfLife = new(atomic.Uint64)
		c.watch(4*time.Millisecond, time.Hour)
		c.socket = &quietSocket{timeouts: 10, meanwhile: func() {
			<-time.After(c.probeAfter)
			c.signsOfLife.Add(signs)
		}}
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return n.Load()
	}
	if talking, silent := probes(1), probes(0); talking > 0 || silent == 0 {
		t.Errorf("%d probes of a node that talks, and %d of one that is silent", talking, silent)
	}
}

// TestGate fails if a gate lets too many pass at once, or if work that hangs keeps its place.
func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := newGate(2), time.Now()
		g.enter(t.Context())()
		for range 5 {
			defer g.enter(t.Context())()
		}
		if waited := time.Since(began); waited != 2*minGateTime {
			t.Errorf("the fifth has waited for %v", waited)
		}
	})
}
