package sim

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/replication"
)

// A postponed entry must count as waiting from the end of its delay, and hide no other key's entry.
func TestDispatcherDatesPostponed(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(1, 1)
		c.settle(1, dispatch.Settlement{Verb: dispatch.Postpone, Receipts: c.receive(1, time.Second), Delay: time.Minute})
		due := time.Now().Add(time.Minute)
		c.fill(1, 1)
		c.elapse(time.Second)
		if _, got := c.census(); got.Since != 0 {
			c.Errorf("during the delay: %+v", got)
		}
		c.fill(2, 2)
		other := c.receive(1, time.Second)
		c.elapse(time.Second) // n3 hears of the commit
		if _, got := c.census(); got.Since == 0 {
			c.Errorf("with another key: %+v", got)
		}
		c.settle(1, dispatch.Settlement{Verb: dispatch.Ack, Receipts: other})
		c.elapse(65 * time.Second)
		if _, got := c.census(); time.UnixMicro(got.Since).Sub(due).Abs() > time.Second {
			c.Errorf("after the delay: %+v, want %d", got, due.UnixMicro())
		}
	})
}

// The next due time must not be that of a cancelled entry.
func TestDispatcherNextDueAfterCancel(t *testing.T) {
	withSchedule(t, func(c *crew) {
		at := time.Now().Truncate(time.Second)
		c.schedule(at.Add(time.Hour), at.Add(2*time.Hour), at.Add(3*time.Hour))
		c.receive(1, time.Second)
		for i, want := range []int64{at.Add(2 * time.Hour).UnixMicro(), at.Add(3 * time.Hour).UnixMicro(), 0} {
			ids := []replication.EntryID{replication.EntryID(2 + i)}
			_, err := c.nodes[1].process.dispatch.Control(c.Context(), c.target, dispatch.Cancel, ids)
			if _, got := c.census(); err != nil || got.NextDue != want {
				c.Errorf("without %v: %+v, %v, want %d", ids, got, err, want)
			}
		}
	})
}

// standsStill reports whether n2 sees the queue stand still while a worker does something again and again.
func (c *crew) standsStill(work func()) bool {
	service := c.nodes[1].process.dispatch
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	work()
	go service.Watch(ctx)
	for range 3 {
		c.elapse(6 * time.Second)
		work()
	}
	return len(service.Idle()) > 0
}

// A queue must stand still if its workers get none of the entries that are due, until they get one.
func TestDispatcherStandsStill(t *testing.T) {
	test := func(c *crew) {
		if !c.standsStill(func() { _, _ = c.batch(1, 0, 0) }) { // the limit of 0 stands for any cause
			c.Error("it does not stand still")
		}
		if c.receive(1, time.Second) == nil || len(c.nodes[1].process.dispatch.Idle()) > 0 {
			c.Error("it still stands still")
		}
	}
	withCrew(t, 2*time.Millisecond, func(c *crew) { c.fill(1, 1); test(c) })
	withSchedule(t, func(c *crew) { c.schedule(time.Now()); test(c) })
}

// A queue that has a reason to deliver nothing must not count as standing still.
func TestDispatcherRests(t *testing.T) {
	rests := func(c *crew, why string) {
		if c.standsStill(func() { c.receive(1, 0) }) {
			c.Errorf("it stands still with %s", why)
		}
	}
	withSchedule(t, func(c *crew) {
		c.schedule(time.Now().Add(time.Hour))
		rests(c, "a scheduled entry")
	})
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		alter := func(flow state.Flow) {
			if _, err := c.nodes[1].catalog.Statements.AlterStream(c.Context(), catalog.AlterRequest{Name: crewName, Consumer: true, Flow: flow}); err != nil {
				c.Fatal(err)
			}
		}
		c.fill(1, 1)
		c.settle(0, dispatch.Settlement{Verb: dispatch.Retry, Receipts: c.receive(0, time.Second), Delay: time.Hour})
		c.fill(2, 1)
		rests(c, "a key that waits")
		alter(state.Flow{Paused: state.On})
		c.fill(3, 3)
		rests(c, "a pause")
		alter(state.Flow{Paused: state.Off, MaxInFlight: 1})
		c.receive(0, time.Second)
		rests(c, "a limit in flight")
	})
}
