package client_test

import (
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// number runs a query whose result is one number.
func (f *fixture) number(sql string, args ...any) (n int64) {
	f.Helper()
	conn, err := pgx.Connect(f.ctx, cluster.URL())
	f.ok(err)
	defer conn.Close(f.ctx)
	f.ok(conn.QueryRow(f.ctx, sql, args...).Scan(&n))
	return n
}

// poll is like until, for a condition that takes a session.
func (f *fixture) poll(what string, condition func() bool) {
	f.Helper()
	tick := time.Tick(100 * time.Millisecond)
	f.until(what, func() bool { <-tick; return condition() })
}

func (f *fixture) awaitStandbys(want int64) {
	f.Helper()
	f.poll("the line has the expected length", func() bool {
		return want == f.number("SELECT coalesce(max(cardinality(standbys)), -1) FROM walle.writers WHERE stream = $1", f.stream)
	})
}

// hanging returns a state whose Apply hangs at the command "hang", until resume is called.
func hanging(s *text) (state client.State, resume func()) {
	state = s.state()
	apply, resumed := state.Apply, make(chan struct{})
	state.Apply = func(at client.Position, command []byte) (any, error) {
		if string(command) == "hang" {
			<-resumed
		}
		return apply(at, command)
	}
	return state, sync.OnceFunc(func() { close(resumed) })
}

// TestHungStandbyLeavesLine_Slow fails if a standby waits in line although it does not apply the log, or does not lead
// once it has caught up.
func TestHungStandbyLeavesLine_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t)
	a := f.lead(new(text), client.Options{})
	state, resume := hanging(new(text))
	defer resume()
	b, err := f.client().Replicate(f.ctx, f.stream, state, client.Options{Lease: long})
	f.ok(err)
	f.awaitStandbys(1)
	f.propose(a, "hang", "a")
	f.awaitStandbys(0)
	if b.Lag() != 2 {
		t.Errorf("the lag is %d", b.Lag())
	}
	f.ok(a.Close())
	resume()
	_, err = b.Lead(f.ctx)
	f.ok(err)
}

// TestHungWinnerYields fails if a standby that hangs just before its turn keeps the claim.
func TestHungWinnerYields(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.lead(new(text), client.Options{})
	state, resume := hanging(new(text))
	defer resume()
	_, err := f.client().Replicate(f.ctx, f.stream, state, client.Options{Lease: 500 * time.Millisecond})
	f.ok(err)
	f.awaitStandbys(1)
	f.propose(a, "hang")
	f.ok(a.Close())
	f.lead(new(text), client.Options{})
}
