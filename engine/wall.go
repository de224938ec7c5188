package engine

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine/clock"
)

// The interface comparing describes a clock that corrects the machine's time of day by comparing it with the clocks of
// other nodes: see package clock.
type comparing interface {
	EnsureCompared(context.Context)
	Correct(wall int64) int64
	Doubt() time.Duration
	ExpiryTime() time.Time
	Spare(cutoff int64) int64
	Jump() clock.Jump
	Slew() clock.Slew
}

var _ comparing = (*clock.Clock)(nil)

// compareClock makes sure that the clock has been compared before a new writer dates its first entry.
func (e *Engine) compareClock(ctx context.Context) {
	if c, ok := e.cfg.Clock.(comparing); ok {
		c.EnsureCompared(ctx)
	}
}

// clockDoubt returns how far this node's time of day may be ahead, judging by the clocks of the other nodes.
func (e *Engine) clockDoubt(ctx context.Context) time.Duration {
	c, ok := e.cfg.Clock.(comparing)
	if !ok {
		return 0
	}
	c.EnsureCompared(ctx)
	return c.Doubt()
}

// Ahead returns how far an earlier result of TimeOfDay may be ahead of the true time, if that is beyond clock.Tolerance;
// otherwise 0.
func (e *Engine) Ahead(ctx context.Context, t time.Time) time.Duration {
	doubt := e.clockDoubt(ctx)
	if ahead := t.Sub(e.TimeOfDay(time.Now())) + doubt; ahead > clock.Tolerance {
		return ahead
	}
	return 0
}

// TimeOfDay converts a fresh result of time.Now to the time that a new entry would get. The two differ if the
// machine's clock is wrong.
func (e *Engine) TimeOfDay(now time.Time) time.Time {
	if c, ok := e.cfg.Clock.(comparing); ok {
		return time.UnixMicro(c.Correct(now.UnixMicro()))
	}
	return now
}

// ExpiryTime returns the current time for the purpose of deleting data by age. Everything on this node that deletes
// by age uses it. It is earlier than TimeOfDay while the clock is in doubt, and zero after the clocks have jumped.
func (l Limits) ExpiryTime(ctx context.Context) time.Time {
	c, ok := l.engine.cfg.Clock.(comparing)
	if !ok {
		return time.UnixMicro(l.engine.cfg.Clock.Wall())
	}
	c.EnsureCompared(ctx)
	return c.ExpiryTime()
}

// OldBefore returns the timestamp before which data has surely reached the given age. Usually that is ExpiryTime
// minus age.
func (l Limits) OldBefore(ctx context.Context, age time.Duration) time.Time {
	return time.UnixMicro(l.spare(l.ExpiryTime(ctx).Add(-age).UnixMicro()))
}

// spare moves a cutoff back, so that it spares entries that were dated too early during a jump of the clocks: see
// clock.Clock.Spare.
func (l Limits) spare(cutoff int64) int64 {
	if c, ok := l.engine.cfg.Clock.(comparing); ok {
		return c.Spare(cutoff)
	}
	return cutoff
}

// ClockSlew reports whether this node's time is still notably ahead because the clocks were set back.
func (l Limits) ClockSlew() clock.Slew {
	if c, ok := l.engine.cfg.Clock.(comparing); ok {
		return c.Slew()
	}
	return clock.Slew{}
}

// ClockJump returns the jump of the clocks that suspends the limits of age; zero if there is none.
func (l Limits) ClockJump() clock.Jump {
	if c, ok := l.engine.cfg.Clock.(comparing); ok {
		return c.Jump()
	}
	return clock.Jump{}
}

// Clocks returns this node's time of day in µs since 1970, and how far the nodes' clocks are known to differ.
func (ps *Pins) Clocks() (wall int64, skew clock.Skew) {
	c := ps.engine.cfg.Clock
	if measured, ok := c.(interface{ Skew() clock.Skew }); ok {
		skew = measured.Skew()
	}
	return c.Wall(), skew
}

// CompareClock makes sure that a node which has just started has compared its clock.
func (ps *Pins) CompareClock(ctx context.Context) { ps.engine.compareClock(ctx) }
