package clock_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

func (m *machine) lead() time.Duration { return time.Until(time.UnixMicro(m.clock.Wall())) }

// wantTogether fails unless all nodes have the same time, which is about so far off.
func (c cluster) wantTogether(t *testing.T, off time.Duration) {
	t.Helper()
	synctest.Wait()
	for i, m := range c {
		apart, skew := m.lead()-c[0].lead(), m.clock.Skew().Left
		if apart.Abs() > 50*time.Microsecond || skew != 0 || (m.lead()-off).Abs() > 100*time.Millisecond {
			t.Errorf("node %d is off by %v, want %v; it is %v from the first, with a skew of %v", i, m.lead(), off, apart, skew)
		}
	}
}

// When the majority's clocks are set back, no node's time may go back, and a node that restarts must join the others.
func TestSlewsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := running(t, 0, 0, 0)
		c[0].off.Store(int64(-time.Second))
		c[1].off.Store(int64(-time.Second))
		watch := func(d time.Duration) {
			for last, end := c[0].clock.Wall(), time.Now().Add(d); time.Now().Before(end); {
				<-time.After(370 * time.Microsecond)
				now := c[0].clock.Wall()
				if now <= last {
					t.Fatalf("the time goes from %d to %d", last, now)
				}
				last = now
			}
		}
		watch(5 * time.Second)
		c.restart(t, 2)
		c.wantTogether(t, -time.Second/2)
		watch(7 * time.Second)
		c.wantAgreed(t, -time.Second)
	})
}

// setBack lets NTP reach the machines one after the other. Each node notices that at once, as a busy one does.
func (c cluster) setBack(by time.Duration) {
	for _, m := range c {
		<-time.After(1300 * time.Millisecond)
		m.off.Add(int64(-by))
		m.clock.Wall()
	}
}

// Nodes that notice a step at different moments must not stay apart for the whole slew, and must tell of it.
func TestSlewsTogether(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := running(t, make([]time.Duration, nodes)...)
			c.setBack(30 * time.Second)
			<-time.After(20*time.Second - time.Duration(nodes/2)*1300*time.Millisecond)
			c.wantTogether(t, -2*time.Second)
			for _, m := range c {
				slew := m.clock.Slew()
				if slew.Lead != 28*time.Second || slew.Left != 280*time.Second || !strings.Contains(m.log.String(), "ahead_by=30s") {
					t.Errorf("the slew is %+v, and the log has %s", slew, &m.log)
				}
			}
			<-time.After(281 * time.Second)
			c.wantAgreed(t, -30*time.Second)
			if m := c[0]; m.clock.Slew() != (clock.Slew{}) || strings.Count(m.log.String(), "within a second") != 1 {
				t.Errorf("the slew is %+v, and the log has %s", m.clock.Slew(), &m.log)
			}
		})
	}
}

// Slow requests make each peer look ahead. That must not draw a slew out.
func TestSlewEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := running(t, -time.Second, 0, time.Second)
		c.setBack(10 * time.Second)
		<-time.After(2 * time.Second)
		for _, m := range c {
			m.late.Store(int64(400 * time.Millisecond))
		}
		<-time.After(99 * time.Second)
		for _, m := range c {
			m.wantOff(t, -10*time.Second)
			m.late.Store(0)
		}
		<-time.After(time.Second) // for the requests under way
	})
}

// Each node that restarts joins the slew of the others. That must not draw it out either.
func TestSlewEndsDespiteRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := running(t, 0, 0, 0)
		c.setBack(10 * time.Second)
		for i := range 10 {
			<-time.After(10 * time.Second)
			c.restart(t, i%3)
		}
		c.wantAgreed(t, -10*time.Second)
	})
}

// A machine that gains more than its slew takes away is ahead for ever. The others must still reach the true time.
func TestFastMachineLeadsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(0, 0, 0)
		c[0].gains = 150 * time.Millisecond
		for _, m := range c {
			m.run(t)
		}
		<-time.After(time.Minute)
		c[1].wantOff(t, 0)
		c.setBack(3 * time.Second)
		<-time.After(time.Minute)
		c[1].wantOff(t, -3*time.Second)
		c[2].wantOff(t, -3*time.Second)
	})
}
