package clock_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// running returns nodes that have just compared their clocks.
func running(t *testing.T, offs ...time.Duration) cluster {
	c := newCluster(offs...)
	for _, m := range c {
		m.run(t)
	}
	synctest.Wait()
	return c
}

func (c cluster) wantAgreed(t *testing.T, off time.Duration) {
	t.Helper()
	synctest.Wait()
	for _, m := range c {
		m.wantOff(t, off)
		if skew := m.clock.Skew(); skew.Left != 0 {
			t.Errorf("the skew is %+v", skew)
		}
	}
}

// Nodes must date their first entries alike at any offset, and keep that through slow answers, outages and restarts.
func TestCorrectionLasts(t *testing.T) {
	for _, off := range []time.Duration{time.Millisecond, -time.Millisecond, 30 * time.Millisecond, 50 * time.Second, -50 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := running(t, off, 0, 0)
			c.wantAgreed(t, 0)
			for _, slow := range []time.Duration{400 * time.Millisecond, 0} {
				for _, m := range c {
					m.slow.Store(int64(slow))
				}
				<-time.After(time.Minute)
				c.wantAgreed(t, 0)
			}
			c[2].down.Store(true)
			<-time.After(time.Minute)
			c.wantAgreed(t, 0)
			for i := range 2 {
				c.restart(t, i)
				c.wantAgreed(t, 0)
			}
			c[1].down.Store(true)
			<-time.After(time.Minute)
			c.wantAgreed(t, 0)
			if got := c[0].clock.Correction(); got != 0 {
				t.Errorf("a clock that is %v off counts as wrong by %v", off, got)
			}
		})
	}
}

// Two nodes cannot tell which clock is right. They must agree all the same, on a time from which they need not slew.
func TestFirstNodesTakeEarlierTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(50*time.Second, 0, time.Second)
		c[2].down.Store(true)
		c[0].run(t)
		c[1].run(t)
		c[:2].wantAgreed(t, 0)
		<-time.After(time.Second)
		before := c[0].clock.Skew()
		c[2].down.Store(false)
		c[2].run(t)
		<-time.After(2 * time.Second)
		c.wantAgreed(t, time.Second)
		if got := c[0].clock.Skew().Since(before); got < time.Second {
			t.Errorf("a transaction across the step allows for %v", got)
		}
	})
}

// A small step of one machine's clock must not date a single entry.
func TestStepOfOneClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := running(t, 0, 0, 0)
		for _, off := range []time.Duration{5 * time.Millisecond, -20 * time.Second, 0} {
			c.wantAgreed(t, 0)
			c[0].off.Store(int64(off))
			c.wantAgreed(t, 0)
			<-time.After(time.Minute)
		}
	})
}

// After a power cut, a peer whose clock is behind must not take a node back before its own entries.
func TestStartAfterStoredDates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(0, -30*time.Second, 0)
		c[2].down.Store(true)
		c[0].clock.NotBefore(time.Now().Add(-time.Second).UnixMicro())
		c[0].run(t)
		c[1].run(t)
		<-time.After(2 * time.Second)
		c[:2].wantAgreed(t, -time.Second)
	})
}
