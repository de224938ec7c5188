package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

func (s *sharing) writer(node int, name string) *sequencer.Writer {
	return s.nodes[node].process.shared().NewWriter(name)
}

func (s *sharing) nextOf(w *sequencer.Writer) sequencer.Request {
	req := s.next(0)
	req.Writer, req.Timeout = w, time.Minute
	return req
}

func (s *sharing) settle(w *sequencer.Writer) {
	s.Helper()
	if err := w.Settle(s.Context(), sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: 10 * time.Second}); err != nil {
		s.Fatal(err)
	}
}

func (s *sharing) wantFenced(r sequencer.Result) {
	s.Helper()
	if engine.KindOf(r.Err) != engine.KindFenced {
		s.Errorf("the append is not fenced: %+v", r)
	}
}

// A request that has waited in a node without news of the fence must be refused, also by another sequencer.
func TestSequencerFencesWriter(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		withShared(t, 2*time.Millisecond, func(s *sharing) {
			old, heir := s.writer(3, "loader"), s.writer(1, "loader")
			mend := cutOff(s.nodes[3].process.host)
			late := s.start(s.nodes[3].process.shared().NewSession(), s.nextOf(old))
			began := time.Now()
			s.settle(heir)
			if took := time.Since(began); took > 50*time.Millisecond {
				s.Errorf("Settle takes %v", took)
			}
			if replaced {
				defer lose(s.nodes[0].process.host)()
				s.elapse(3 * time.Second)
			}
			mend()
			s.wantFenced(<-late)
			s.wantFenced(s.append(1, s.nextOf(s.writer(1, "loader"))))
			s.must(s.append(3, s.nextOf(s.writer(3, "other"))))
			if r := s.must(s.append(1, s.nextOf(heir))); r.First != 3 {
				s.Errorf("the new writer has appended entry %d, want 3", r.First)
			}
		})
	}
}

// A fence must hold after the stream has forgotten its name, and forgetting must not stop a writer that keeps appending.
func TestSequencerForgetsFence_Slow(t *testing.T) {
	longtest.Slow(t)
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		old, heir := s.writer(3, "loader"), s.writer(1, "loader")
		s.settle(heir)
		for i := range state.FencesMax + 2 {
			s.settle(s.writer(0, fmt.Sprint(i)))
			if i == 100 {
				s.must(s.append(1, s.nextOf(heir)))
			}
		}
		s.wantFenced(s.append(3, s.nextOf(old)))
		s.must(s.append(1, s.nextOf(heir)))
	})
}

// Settle must tell a sequencer of the fence if that does not hear from the catalog's writer.
func TestSequencerMissedFence(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		catalogs := slices.IndexFunc(s.nodes, func(n *session) bool { return n.catalog.IsWriter() })
		sequences, settles := (catalogs+1)%3, (catalogs+2)%3
		s.elapse(time.Minute) // the first sequencer ends
		old := s.writer(sequences, "loader")
		s.must(s.append(sequences, s.nextOf(old)))
		s.must(s.append(settles, s.next(0)))
		net := s.nodes[0].process.host.world.net
		net.cut(catalogs, sequences, 1)
		defer net.cut(catalogs, sequences, -1)
		s.settle(s.writer(settles, "loader"))
		s.wantFenced(s.append(sequences, s.nextOf(old)))
	})
}
