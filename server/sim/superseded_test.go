package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A claim that a newer one on its node has replaced hears of that only from the members. It must end even if all the
// members that it knows have deleted their replicas by then.
func TestSupersededClaimEnds(t *testing.T) {
	for _, c := range []struct {
		name  string
		leave func(*scene)
		want  engine.Kind
	}{
		{"move", func(s *scene) { s.move(3) }, engine.KindFenced},
		{"drop", func(s *scene) {
			_, err := s.on(1).catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: state.Ref{Name: "s"}})
			s.must(err)
		}, engine.KindNoStream},
	} {
		t.Run(c.name, func(t *testing.T) {
			stageScene(t, calm(3, equal), func(s *scene) {
				d := s.create(time.Second, 2)
				request := engine.ClaimRequest{Stream: d.ID, Config: d.Config, Mode: engine.Force, Lease: d.Lease, Writer: "w", Quiet: true}
				old, err := s.on(1).engine.Claim(s.Context(), request)
				s.must(err)
				s.elapse(2 * d.Lease)                   // it has nothing to send any more
				s.world.net.mute(replication.Refused{}) // n2 tells it once that it is fenced
				newer, err := s.on(1).engine.Claim(s.Context(), request)
				s.must(err)
				s.must(newer.Release(s.Context()))
				s.world.net.mute()
				s.must(old.Err())
				c.leave(s)
				s.await("n2 has deleted its replica", func() bool { e := s.on(2).engine; return !e.Replicas.Hosts(d.ID) && !e.Replicas.HasCopy(d.ID) })
				if err := old.Renew(s.withTimeout()); engine.KindOf(err) != c.want {
					s.Errorf("the renewal of the old claim: %v", err)
				}
			})
		})
	}
}
