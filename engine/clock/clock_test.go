package clock_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

const decade = 10 * 365 * 24 * time.Hour

// machine is a node in simulated time, whose clock is off by some duration.
type machine struct {
	off     atomic.Int64
	paused  atomic.Int64 // for how long its monotonic clock has stood still
	down    atomic.Bool
	slow    atomic.Int64  // how long its answers take
	gains   time.Duration // both its clocks run fast, by so much in a second
	late    atomic.Int64  // how long requests to it take
	hold    time.Duration
	saved   atomic.Pointer[[]clock.Period]
	started time.Time
	clock   *clock.Clock
	stop    context.CancelFunc
	log     sharedLog
}

// sharedLog may be read while the clock runs.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (m *machine) Now() replication.Time {
	return replication.Time(time.Since(m.started)+m.gained()) - replication.Time(m.paused.Load())
}

func (m *machine) gained() time.Duration {
	return time.Duration(time.Since(m.started).Seconds() * float64(m.gains))
}

func (m *machine) Wall() int64 {
	return time.Now().Add(time.Duration(m.off.Load()) + m.gained()).UnixMicro()
}

// wantOff fails unless the node's time of day is off by so much.
func (m *machine) wantOff(t *testing.T, want time.Duration) {
	t.Helper()
	if got := time.Until(time.UnixMicro(m.clock.Wall())); got != want {
		t.Errorf("the node's time is off by %v, want %v", got, want)
	}
}

type cluster []*machine

func newCluster(offs ...time.Duration) (c cluster) {
	for _, off := range offs {
		m := new(machine)
		m.off.Store(int64(off))
		c = append(c, m)
	}
	for i := range c {
		c.start(i)
	}
	return c
}

func (c cluster) start(i int) {
	m := c[i]
	m.started = time.Now().Add(-time.Duration(i) * time.Hour) // monotonic clocks have nothing in common
	var backdated []clock.Period
	if saved := m.saved.Load(); saved != nil {
		backdated = *saved
	}
	m.clock = clock.New(clock.Config{
		Backdated: backdated, Save: func(periods []clock.Period) error { m.saved.Store(&periods); return nil },
		Machine: m, Hold: m.hold, Call: c.call, Links: func() <-chan struct{} { return nil }, Logger: slog.New(slog.NewTextHandler(&m.log, nil)),
		Peers: func() (peers []clock.Peer) {
			for k, other := range c {
				if k != i {
					peers = append(peers, clock.Peer{ID: replication.NodeID(k), Name: fmt.Sprint("n", k), Connected: !other.down.Load()})
				}
			}
			return peers
		},
	})
}

func (c cluster) call(_ context.Context, to replication.NodeID, method string, body []byte) ([]byte, error) {
	m := c[to]
	if method == "clock/read" {
		time.Sleep(time.Duration(m.late.Load()))
		defer time.Sleep(time.Duration(m.slow.Load()))
	}
	var mux rpc.Mux
	m.clock.RegisterReadings(&mux)
	m.clock.RegisterBackdated(&mux)
	return mux.Serve(context.Background(), method, body)
}

// A node must use the median of the clocks if a majority agrees, and warn if that is more than a minute away.
func TestMajorityDecides(t *testing.T) {
	for _, test := range []struct {
		offs    []time.Duration // this node's first
		want    time.Duration
		warning string
	}{
		{[]time.Duration{decade, 0, 0}, 0, "clock is wrong"},
		{[]time.Duration{-decade, 0, 0}, 0, "clock is wrong"},
		{[]time.Duration{61 * time.Second, 0, 0}, 0, "clock is wrong"},
		{[]time.Duration{59 * time.Second, 0, 0}, 0, ""},
		{[]time.Duration{0, decade, 0}, 0, ""},
		{[]time.Duration{decade, decade, -time.Second, 0, time.Second}, time.Second, "clock is wrong"},
		{[]time.Duration{decade}, decade, ""},
		{[]time.Duration{decade, 0}, decade, "no majority"},
		{[]time.Duration{decade, 0, -decade}, decade, "no majority"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(test.offs...)
			c[0].clock.EnsureCompared(t.Context())
			c[0].wantOff(t, test.want)
			if log := c[0].log.String(); !strings.Contains(log, test.warning) || test.warning == "" && log != "" {
				t.Errorf("%v: the log has %q, want %q", test.offs, log, test.warning)
			}
			if got := c[0].clock.Offsets(); len(got) != len(c)-1 || len(c) > 1 && got["n1"] != test.offs[1]-test.offs[0] {
				t.Errorf("%v: the offsets are %v", test.offs, got)
			}
		})
	}
}

// run lets the first node compare clocks until the test ends.
func (c cluster) run(t *testing.T) {
	go c[0].clock.Run(t.Context())
	synctest.Wait()
}

// A clock that jumps must not date a single entry, however long no majority can be reached.
func TestJump(t *testing.T) {
	for _, jump := range []time.Duration{decade, -decade} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(0, 0)
			c.run(t)
			c[0].wantOff(t, 0)
			c[0].off.Store(int64(jump))
			c[0].wantOff(t, 0)
			<-time.After(time.Hour)
			c[1].down.Store(true)
			<-time.After(time.Hour)
			c[0].wantOff(t, 0)
			if got := c[0].clock.Correction(); got != -jump {
				t.Errorf("the correction is %v", got)
			}
			c[0].off.Store(int64(time.Second))
			c[0].wantOff(t, 0)
		})
	}
}

// When the operator sets all clocks, or that of the only node, the nodes must follow.
func TestAllClocksAreSet(t *testing.T) {
	for nodes := 1; nodes <= 3; nodes++ {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster([]time.Duration{-decade, -decade, -decade}[:nodes]...)
			c.run(t)
			for _, m := range c {
				m.off.Store(0)
			}
			c[0].wantOff(t, -decade)
			<-time.After(time.Second)
			c[0].wantOff(t, 0)
		})
	}
}

// A node that starts with a wrong clock while a third one is down must take the time that its peer has kept.
func TestStartWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(0, 0, 0)
		c[1].clock.EnsureCompared(t.Context())
		c[2].down.Store(true)
		c[0].off.Store(int64(decade))
		<-time.After(time.Hour)
		c.start(0)
		c[0].clock.EnsureCompared(t.Context())
		c[0].wantOff(t, 0)
	})
}
