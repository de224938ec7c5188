package sim

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A starting node must not report the position of a RESTART that only its own disk has.
func TestUncommittedRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, shut := startWorld(1, calm(4, func(_, _ int) time.Duration { return 2 * time.Millisecond }))
		defer shut()
		stream, _, err := nodes[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s"})
		if err != nil {
			t.Fatal(err)
		}
		writes := func(s *session) bool { return s.engine.HasClaim(replication.SystemStream) }
		writer := nodes[slices.IndexFunc(nodes, writes)]
		h := writer.process.host
		d, _, err := writer.catalog.Statements.CreateStream(t.Context(),
			state.CreateRequest{Name: "c", Members: []string{"n4"}, Consumer: &state.Consumer{Stream: stream.ID}})
		if err != nil {
			t.Fatal(err)
		}

		for other := range 3 { // the members of the catalog. The consumer's log, on n4, stays within reach
			h.world.net.cut(h.index, other, 1)
			h.world.net.cut(other, h.index, 1)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, _ = writer.catalog.Statements.StartConsumer(ctx, d, stream.ID, state.Position{Entry: 7}) // it gets no majority
		lose(h)()
		time.Sleep(time.Second)
		_, starting := h.running().parts()
		if d, _ = starting.Snapshot().Consumer("c"); d.Consumer.Start.Entry != 7 {
			t.Fatal("the node's disk does not have the RESTART")
		}
		if p, err := starting.ProgressOf(t.Context(), d); err == nil && p.Entry != 0 {
			t.Errorf("the consumer is at entry %d", p.Entry)
		}
	})
}
