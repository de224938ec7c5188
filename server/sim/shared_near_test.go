package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// A node without a replica must make a member in its own zone the sequencer, and a far one if the near ones cannot serve.
func TestSequencerIsNear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sender = 5
		with := calm(6, func(_, _ int) time.Duration { return 2 * time.Millisecond })
		with.shared, with.keyed = true, true
		w := newWorld(1, with)
		for i, zone := range []string{"a", "b", "c", "near", "near", "near"} {
			w.hosts[i].self.Zone = zone
		}
		nodes, shut := startFounders(w)
		defer shut()
		s := &sharing{T: t, nodes: nodes}
		var streams []state.Desc
		for i := range 6 {
			req := state.CreateRequest{Name: fmt.Sprint("s", i), Members: []string{"n1", "n2", "n3", "n4", "n5"}}
			req.Schema = w.schema()
			desc, _, err := nodes[sender].catalog.Statements.CreateStream(t.Context(), w.share(req, 0))
			if err != nil {
				t.Fatal(err)
			}
			streams = append(streams, desc)
		}
		s.elapse(time.Second) // all members hear of them
		zoneOfSequencer := func(desc state.Desc) string {
			s.desc = desc
			req := s.next(0)
			req.Name = desc.Name
			s.must(s.append(sender, req))
			return w.hosts[slices.IndexFunc(nodes, func(n *session) bool { return n.engine.HasClaim(desc.ID) })].self.Zone
		}
		for _, desc := range streams[1:] {
			if zone := zoneOfSequencer(desc); zone != "near" {
				t.Errorf("the sequencer of %s is in zone %s", desc.Name, zone)
			}
		}
		for far := range 3 {
			defer s.sever(far, 3)()
			defer s.sever(far, 4)()
		}
		if zoneOfSequencer(streams[0]) == "near" {
			t.Error("a member without a majority is the sequencer")
		}
	})
}
