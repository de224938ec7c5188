package sim

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/sequencer"
)

// withSchedule is withCrew for a consumer whose due times are in the column of payloads.
func withSchedule(t *testing.T, test func(*crew)) {
	withWorkers(t, 2*time.Millisecond, state.Workers{Due: 1 + payloadColumn, Retries: state.DefaultRetries()}, test)
}

func (c *crew) schedule(times ...time.Time) {
	var rows [][]byte
	for _, at := range times {
		b := row.NewBuilder(nil)
		b.Add([]byte{0})
		b.Add(binary.BigEndian.AppendUint64(nil, uint64(at.Sub(year2000).Microseconds())))
		b.Add(make([]byte, 8))
		rows = append(rows, b.Bytes())
	}
	c.must(c.append(0, c.rows(sequencer.Fail, rows...)))
}

func (c *crew) pause(node int, to state.Switch) error {
	_, err := c.nodes[node].catalog.Statements.AlterStream(c.Context(), catalog.AlterRequest{Name: crewName, Consumer: true, Flow: state.Flow{Paused: to}})
	return err
}

// Scheduled entries must come in time and never early, also after a takeover.
func TestDispatcherKeepsSchedule(t *testing.T) {
	withSchedule(t, func(c *crew) {
		const entries, every = 40, 200 * time.Millisecond
		times := make([]time.Time, entries)
		for i := range times {
			times[i] = time.Now().Add(every * time.Duration(1+i*7%entries)).Truncate(time.Microsecond)
		}
		c.schedule(times...)
		for i := range entries {
			allowed := 50 * time.Millisecond
			if i == 20 {
				defer lose(c.nodes[0].process.host)()
			}
			if i >= 20 && i < 30 {
				allowed = 2 * time.Second
			}
			got := c.receive(1, 5*time.Second)
			if len(got) != 1 {
				c.Fatalf("only %d entries come", i)
			}
			if late := time.Since(times[got[0].Entry-2]); late < 0 || late > allowed {
				c.Errorf("delivery %d is %v late", i, late)
			}
			c.settle(1, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
		}
	})
}

// A pause that is asked for while the dispatcher is being replaced must hold, and lose nothing.
func TestDispatcherPausedInTakeover(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(2, 2)
		out := c.receive(1, 0)
		defer lose(c.nodes[0].process.host)()
		if err := c.pause(1, state.On); err != nil {
			c.Fatal(err)
		}
		c.settle(2, dispatch.Settlement{Verb: dispatch.Ack, Receipts: out})
		if got := c.receive(2, 2*time.Second); got != nil {
			c.Errorf("%v is delivered during the pause", got)
		}
		if err := c.pause(1, state.Off); err != nil || c.receive(2, 0) == nil {
			c.Errorf("nothing is delivered after the pause: %v", err)
		}
	})
}

// When the last worker has gone, the counts must say so, and show the entries that fall due.
func TestDispatcherCounts(t *testing.T) {
	withSchedule(t, func(c *crew) {
		c.schedule(time.Now().Add(15*time.Second), time.Now().Add(time.Hour))
		want := func(workers, waiting, scheduled int) {
			c.Helper()
			service := c.nodes[2].process.dispatch
			p, _ := c.nodes[2].catalog.ProgressOf(c.Context(), c.target.Log)
			census, err := service.Count(c.Context(), p)
			n, ok := service.CountWorkers(c.Context(), c.target.Log)
			if err != nil || !ok || n != workers || census.Waiting != waiting || census.Scheduled != scheduled {
				c.Errorf("%d workers (%t), %+v, %v", n, ok, census, err)
			}
		}
		c.receive(1, 0)
		c.elapse(5 * time.Second)
		want(1, 0, 2)
		c.elapse(11 * time.Second)
		want(0, 1, 1)
	})
}

// census counts on n3, as an autoscaler does.
func (c *crew) census() (state.Progress, dispatch.Census) {
	p, err := c.nodes[2].catalog.ProgressOf(c.Context(), c.target.Log)
	if err != nil {
		c.Fatal(err)
	}
	census, err := c.nodes[2].process.dispatch.Count(c.Context(), p)
	if err != nil {
		c.Fatal(err)
	}
	return p, census
}

// With workers that are scaled to zero, a delay must end although the dispatcher's node has died.
func TestDispatcherEndsDelayWithoutWorkers(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(1, 1)
		c.settle(1, dispatch.Settlement{Verb: dispatch.Retry, Receipts: c.receive(1, time.Second), Delay: 2 * time.Second})
		defer lose(c.nodes[0].process.host)()
		c.elapse(2 * time.Second)
		c.census()
		c.elapse(5 * time.Second)
		if _, got := c.census(); got.Waiting != 1 {
			c.Errorf("%+v", got)
		}
	})
}

// With workers that are scaled to zero, the position must pass the entries that a filter excludes.
func TestDispatcherFiltersWithoutWorkers(t *testing.T) {
	filter := &state.Filter{Column: 1 + payloadColumn, Values: []string{"rare"}, Texts: []string{"rare"}}
	withWorkers(t, 2*time.Millisecond, state.Workers{Filter: filter, Retries: state.DefaultRetries()}, func(c *crew) {
		c.elapse(time.Minute) // the idle dispatcher ends
		c.fill(3, 1)
		c.elapse(time.Second)
		c.census()
		c.elapse(2 * time.Second)
		if p, got := c.census(); p.Entry != 4 || got.Unfinished != 0 {
			c.Errorf("position %d, %+v", p.Entry, got)
		}
	})
}
