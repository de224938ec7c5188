package client

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// commandGrace is that of walle lead, with its margin.
const commandGrace = defaultLease/4 + 100*time.Millisecond

// lead returns a claim on the first node. pool may be nil.
func (m *modelCluster) lead(t *testing.T, pool *sessionPool) *Claim {
	cand := &candidate{client: m.client, stream: stream(fmt.Sprint("s", m.claims.Load()))}
	if pool != nil {
		cand.route = &route{pool: pool, stream: cand.stream}
	}
	conn, err := cand.reconnect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	won, err := cand.claim(conn, "NOWAIT")
	if err != nil {
		t.Fatal(err)
	}
	claim, err := cand.hold(won, []pgconn.FieldDescription{{Name: "data", DataTypeOID: pgtype.ByteaOID}})
	if err != nil {
		t.Fatal(err)
	}
	m.leaders.Store(cand.stream.sql(), claim)
	return claim
}

func (m *modelCluster) leadPartitions(t *testing.T, n int) (pool *sessionPool, claims []*Claim) {
	pool = newClaimPool(m.client, defaultLease)
	t.Cleanup(func() {
		m.client.Close()
		pool.close()
	})
	for range n {
		claims = append(claims, m.lead(t, pool))
	}
	return pool, claims
}

// wantLeading fails if a claim reaches its grace within some time.
func wantLeading(t *testing.T, d time.Duration, claims ...*Claim) {
	t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(20 * time.Millisecond) {
		for _, c := range claims {
			if left := c.Remaining(); left <= time.Duration(c.grace.Load()) {
				t.Fatalf("after %v, the claim of %s has %v left: %v", time.Since(began), c.stream, left, context.Cause(c.ctx))
			}
		}
	}
}

// badDay makes all disks and links slow, and then pauses the leaders' node.
type badDay struct {
	sync, trip, pause time.Duration
	nextPause         time.Duration // of the second node, a quarter of a lease after the first has ended
	busy, crowded     bool
	appends           bool
	grace             time.Duration
	partitions        int
}

// TestBadDays fails if a claim is lost that the guide's plain loop keeps by waiting, or that the manual promises to move.
func TestBadDays(t *testing.T) {
	const ms, frozen = time.Millisecond, time.Hour
	for name, day := range map[string]badDay{
		"command, frozen, idle disks":    {sync: 500 * ms, pause: frozen, grace: commandGrace},
		"command, frozen, busy disks":    {sync: 500 * ms, pause: frozen, grace: commandGrace, busy: true},
		"command, frozen, crowded":       {sync: 500 * ms, pause: frozen, grace: commandGrace, busy: true, crowded: true},
		"command, frozen, longer grace":  {sync: 500 * ms, pause: frozen, grace: 3000 * ms},
		"claim, frozen":                  {sync: 500 * ms, pause: frozen, busy: true, crowded: true},
		"partitions, frozen":             {sync: 500 * ms, pause: frozen, partitions: 20, busy: true},
		"partitions, frozen, appending":  {sync: 500 * ms, pause: frozen, partitions: 20, busy: true, appends: true},
		"command, paused":                {sync: 1200 * ms, pause: 3800 * ms, grace: commandGrace, busy: true},
		"claim, paused, crowded":         {sync: 1100 * ms, pause: 2500 * ms, busy: true, crowded: true},
		"partitions, paused, crowded":    {sync: 950 * ms, pause: 2500 * ms, busy: true, crowded: true, partitions: 20},
		"command, paused, crowded":       {sync: 500 * ms, pause: 2500 * ms, busy: true, crowded: true, grace: 3500 * ms},
		"claim, paused, third write":     {sync: 820 * ms, pause: 2500 * ms, busy: true, crowded: true, appends: true},
		"claim, two pauses":              {sync: 680 * ms, pause: 2000 * ms, nextPause: 2500 * ms, busy: true, crowded: true},
		"command, far":                   {trip: 1300 * ms, pause: 2000 * ms, grace: commandGrace},
		"claim, paused for long":         {sync: 3000 * ms, pause: 6400 * ms, busy: true},
		"partitions, paused for long":    {sync: 3000 * ms, pause: 6400 * ms, busy: true, partitions: 2},
		"claim, appending":               {sync: 3000 * ms, pause: 2500 * ms, busy: true, appends: true},
		"partitions, appending":          {sync: 3000 * ms, pause: 2500 * ms, busy: true, appends: true, partitions: 20},
		"partitions, appending from far": {sync: 3000 * ms, trip: 400 * ms, pause: 2500 * ms, busy: true, appends: true, partitions: 20},
	} {
		t.Run(name, func(t *testing.T) {
			for before := 5 * time.Second; before < 8*time.Second; before += 610 * ms { // pauses meet renewals at any age
				synctest.Test(t, func(t *testing.T) { day.run(t, before) })
			}
		})
	}
}

func (day badDay) run(t *testing.T, beforePause time.Duration) {
	m := newModelCluster(t)
	_, claims := m.leadPartitions(t, day.partitions)
	if claims == nil {
		claims = append(claims, m.lead(t, nil))
	}
	claims[0].SetGrace(day.grace)
	m.sync.Store(int64(day.sync))
	m.busy.Store(day.busy)
	m.crowded.Store(day.crowded)
	m.lagging.Store(day.crowded && day.appends)
	m.setTrip(max(day.trip, 2*time.Millisecond))
	go func() {
		for day.appends && sleep(t.Context(), time.Second/2) {
			claims[0].Send(t.Context(), []byte("x"))
		}
	}()
	wantLeading(t, beforePause, claims...)
	m.thawAt[0].Store(int64(now() + day.pause))
	defer time.AfterFunc(day.pause+defaultLease/4, func() { m.thawAt[1].Store(int64(now() + day.nextPause)) }).Stop()
	wantLeading(t, defaultLease, claims...)
}

// TestFrozenNodeIsLeftQuickly fails if a frozen node holds an append up for half a second, while the others are quick.
func TestFrozenNodeIsLeftQuickly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModelCluster(t)
		m.sync.Store(int64(10 * time.Millisecond))
		claim, began := m.lead(t, nil), time.Now()
		m.thawAt[0].Store(int64(now() + time.Hour))
		if _, err := claim.Append(t.Context(), []byte("x")); err != nil || time.Since(began) >= time.Second/2 {
			t.Errorf("the append has taken %v: %v", time.Since(began), err)
		}
	})
}

// TestPartitionsMoveTogether fails if the claims of a session wait for each other's slow moves, which the scout does not expect.
func TestPartitionsMoveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 10
		m := newModelCluster(t)
		_, claims := m.leadPartitions(t, n)
		m.sync.Store(int64(200 * time.Millisecond))
		m.thawAt[0].Store(int64(now() + time.Hour))
		for m.claims.Load() == n {
			wantLeading(t, time.Millisecond, claims...)
		}
		wantLeading(t, time.Second/2, claims...)
		if moves := m.claims.Load() - n; moves != n {
			t.Errorf("%d of %d moves have begun", moves, n)
		}
	})
}

// TestRejoinWaitsForQuickDisks fails if a claim with a session of its own returns to a shared one while the disks are slow,
// or does not once they are quick.
func TestRejoinWaitsForQuickDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModelCluster(t)
		pool, claims := m.leadPartitions(t, 2)
		pool.steps.note(time.Second / 3)
		claims = append(claims, m.lead(t, pool))
		movesAt := func(sync time.Duration) int64 {
			m.sync.Store(int64(sync))
			before := m.claims.Load()
			for range 60 {
				pool.gather(t.Context(), claims)
				wantLeading(t, time.Second, claims...)
			}
			return m.claims.Load() - before
		}
		if slow, quick := movesAt(3*time.Second), movesAt(0); slow != 0 || quick != 1 {
			t.Errorf("%d moves on slow disks, and %d on quick ones", slow, quick)
		}
	})
}

// TestSlowAppendMovesNothing fails if partitions leave a healthy node because the first slow append has surprised them.
func TestSlowAppendMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModelCluster(t)
		_, claims := m.leadPartitions(t, 2)
		m.sync.Store(int64(450 * time.Millisecond))
		m.crowded.Store(true)
		m.busy.Store(true)
		if _, err := claims[0].Append(t.Context(), []byte("x")); err != nil || m.claims.Load() != 2 {
			t.Errorf("%d moves: %v", m.claims.Load()-2, err)
		}
	})
}
