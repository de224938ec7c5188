package clock_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

// holding returns nodes with the default hold that have run for a while.
func holding(t *testing.T, nodes int, age time.Duration) cluster {
	c := newCluster(make([]time.Duration, nodes)...)
	for i, m := range c {
		m.hold = clock.DefaultHold
		c.start(i)
	}
	for _, m := range c {
		m.run(t)
	}
	<-time.After(age)
	return c
}

func (m *machine) run(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	m.stop = stop
	go m.clock.Run(ctx)
}

func (c cluster) restart(t *testing.T, i int) {
	c[i].stop()
	c[i].down.Store(true)
	synctest.Wait()
	c.start(i)
	c[i].down.Store(false)
	c[i].run(t)
}

// set sets all clocks, and waits for the next comparison.
func (c cluster) set(off time.Duration) {
	for _, m := range c {
		m.off.Store(int64(off))
	}
	<-time.After(15 * time.Second)
}

func (c cluster) want(t *testing.T, off time.Duration, expires bool, logged string) {
	t.Helper()
	synctest.Wait()
	for _, m := range c {
		m.wantOff(t, off)
		if at, jump := m.clock.ExpiryTime(), m.clock.Jump(); at.IsZero() == expires || (jump.By == 0) != expires {
			t.Errorf("data expire by %v, and the jump is %+v", at, jump)
		}
		if !strings.Contains(m.log.String(), logged) {
			t.Errorf("the log lacks %q: %s", logged, &m.log)
		}
	}
}

// A jump of all clocks must date and delete nothing, unless the new time lasts for ten minutes.
func TestJumpOfAllClocks(t *testing.T) {
	for nodes, by := range map[int]time.Duration{1: decade, 2: 61 * time.Second, 3: -decade} {
		synctest.Test(t, func(t *testing.T) {
			c := holding(t, nodes, time.Hour)
			c.set(by)
			c.want(t, 0, false, "goes on from the former time")
			c.set(0)
			c.want(t, 0, true, "have returned")
			for _, off := range []time.Duration{by, 2 * by} {
				c.set(off)
				<-time.After(9 * time.Minute)
				c.want(t, 0, false, "")
			}
			<-time.After(2 * time.Minute)
			c.want(t, 2*by, true, "trusts the new time")
		})
	}
}

// Nodes that have just started take a jump, but must delete nothing by it, and must return with the clocks.
func TestJumpAfterStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := holding(t, 3, 9*time.Minute)
		c.set(decade)
		c.want(t, decade, false, "takes the new time")
		<-time.After(5 * time.Minute)
		c.want(t, decade, false, "")
		if doubt := c[0].clock.Doubt(); doubt != decade {
			t.Errorf("the doubt is %v", doubt)
		}
		c.set(0)
		c.want(t, 0, true, "have returned")
	})
}

// A machine whose monotonic clock has stopped during a pause must not be late for ten minutes.
func TestPauseOfOneMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := holding(t, 3, time.Hour)
		c[0].paused.Store(int64(5 * time.Minute))
		c.set(0)
		c.want(t, 0, true, "")
	})
}

// Restarts must not make a cluster forget a jump, even once none of its nodes has run for long.
func TestRestartsDuringJump(t *testing.T) {
	for age, off := range map[time.Duration]time.Duration{time.Hour: 0, time.Minute: decade} {
		for _, last := range []time.Duration{0, decade} {
			synctest.Test(t, func(t *testing.T) {
				c := holding(t, 3, age)
				c.set(decade)
				for i := range c {
					c.restart(t, i)
					<-time.After(time.Minute)
					c.want(t, off, false, "")
				}
				c.set(last)
				if last != 0 {
					<-time.After(clock.DefaultHold)
				}
				c.want(t, last, true, "")
			})
		}
	}
}

// wantSpared checks for entries that were dated at some times whether a retention keeps them now.
func (c cluster) wantSpared(t *testing.T, retention time.Duration, want map[int64]bool) {
	t.Helper()
	synctest.Wait()
	for _, m := range c {
		cutoff := m.clock.Spare(m.clock.ExpiryTime().Add(-retention).UnixMicro())
		for date, spared := range want {
			if date >= cutoff != spared {
				t.Errorf("the entry of %v is spared: %v", time.UnixMicro(date).UTC(), !spared)
			}
		}
	}
}

// After a pause of all machines, entries must live for their whole retention, although they are dated before the pause.
// That holds through a second pause, and through restarts during the jump or after it. Older entries must go on time.
func TestPauseOfAllMachines(t *testing.T) {
	for _, event := range []string{"none", "pause", "early restart", "late restart"} {
		synctest.Test(t, func(t *testing.T) {
			c := holding(t, 3, time.Hour)
			old := c[0].clock.Wall()
			<-time.After(time.Hour)
			uncorrected := c[0].clock.Wall() // the machines run again, and NTP has yet to correct them
			<-time.After(time.Minute)
			c.set(8 * time.Hour)
			<-time.After(5 * time.Minute)
			held := c[0].clock.Wall()
			switch event {
			case "pause":
				c.set(16 * time.Hour)
			case "early restart":
				c.restartAll(t, 8*time.Hour)
			}
			<-time.After(11 * time.Minute)
			if event == "late restart" {
				c.restartAll(t, 8*time.Hour)
			}
			<-time.After(time.Minute)
			c.wantSpared(t, 6*time.Hour, map[int64]bool{old: false, uncorrected: true, held: true})
			c.wantSpared(t, 13*time.Minute, map[int64]bool{old: false, uncorrected: true, held: true})
			c.wantSpared(t, time.Second, map[int64]bool{uncorrected: false, held: false})
		})
	}
}

// A jump from which the clocks return must not hold up retention until its date has come.
func TestJumpThatReturnsSparesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := holding(t, 3, time.Hour)
		c.set(decade)
		held := c[0].clock.Wall()
		c.set(0)
		<-time.After(2 * time.Minute)
		c.wantSpared(t, time.Minute, map[int64]bool{held: false})
	})
}

// restartAll stops all nodes, sets their clocks, and starts them again.
func (c cluster) restartAll(t *testing.T, off time.Duration) {
	for _, m := range c {
		m.stop()
		m.down.Store(true)
	}
	synctest.Wait()
	for i, m := range c {
		m.off.Store(int64(off))
		c.restart(t, i)
	}
	<-time.After(15 * time.Second)
}

// Nodes that have just started take a jump at once. The entries that they date by the earlier of the two times must still
// live for their whole retention: before the first correction after a boot, and during a jump back that does not last.
func TestJumpAfterStartBackdates(t *testing.T) {
	for _, offs := range [][]time.Duration{{0, 8 * time.Hour}, {-8 * time.Hour, 0}} {
		synctest.Test(t, func(t *testing.T) {
			c := holding(t, 3, time.Minute)
			c.set(offs[0])
			early := c[0].clock.Wall()
			c.set(offs[1])
			<-time.After(11 * time.Minute)
			c.wantSpared(t, 6*time.Hour, map[int64]bool{early - time.Hour.Microseconds(): false, early: true})
			c.wantSpared(t, time.Second, map[int64]bool{early: false})
		})
	}
}

// A start with clocks that are behind must not make the nodes forget a pause, even if the clocks show a time within
// the pause, or if the nodes were stopped before they had taken the new time.
func TestStartInThePastKeepsPause(t *testing.T) {
	for _, test := range []struct{ stopAfter, off time.Duration }{
		{11 * time.Minute, -decade}, {11 * time.Minute, time.Hour}, {time.Minute, -decade},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := holding(t, 3, time.Hour)
			c.set(8 * time.Hour)
			held := c[0].clock.Wall()
			<-time.After(test.stopAfter)
			c.restartAll(t, test.off)
			c.restartAll(t, 8*time.Hour)
			c.wantSpared(t, 6*time.Hour, map[int64]bool{held - time.Hour.Microseconds(): false, held: true})
		})
	}
}

// The entries that were dated too early must stay protected when new nodes replace all those that have seen the pause.
func TestNewNodesLearnOfPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := holding(t, 3, time.Hour)
		c.set(8 * time.Hour)
		held := c[0].clock.Wall()
		<-time.After(11 * time.Minute)
		for i, m := range c {
			m.saved.Store(nil)
			c.restart(t, i)
			<-time.After(time.Minute)
		}
		c.restartAll(t, 8*time.Hour)
		c.wantSpared(t, 6*time.Hour, map[int64]bool{held - time.Hour.Microseconds(): false, held: true})
	})
}
