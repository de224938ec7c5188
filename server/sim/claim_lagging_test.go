package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
)

// A node still sees a stream in its recovery, although that stream was dropped and its name was given to a new one. A
// claim that waits there for the recovery must get the new stream: the name was never missing while it ran.
func TestClaimOutlastsDroppedRecovery(t *testing.T) {
	stageScene(t, calm(5, oneRegion), func(s *scene) {
		catalogWriter, others := s.catalogRoles()
		survivor, lost, lagging := others[1], others[2], others[3] // the steps of a scene use n1
		s.create(time.Second, survivor, lost)
		s.elapse(time.Second)
		s.crash(lost)
		s.elapse(5 * time.Second)

		view, undo := s.on(lagging).catalog, make(chan func(), 1)
		go func() {
			for {
				replaced := view.Watch()
				if d, _ := view.Snapshot().Stream("s"); d.IsRecovering() {
					undo <- s.deafen(lagging, catalogWriter, survivor, others[0])
					return
				}
				<-replaced
			}
		}()
		s.recoverFrom(survivor)
		hear := <-undo
		statements := s.on(catalogWriter).catalog.Statements
		old, _ := view.Snapshot().Stream("s")
		_, err := statements.Drop(s.Context(), catalog.DropRequest{Ref: old.Ref()})
		s.must(err)
		s.create(time.Second, catalogWriter)

		time.AfterFunc(100*time.Millisecond, hear)
		_, d, err := s.on(lagging).claim(s.Context(), "s", engine.Wait)
		if !old.IsRecovering() || err != nil || d.ID == old.ID {
			s.Errorf("the claim gets stream %d instead of the successor of %+v: %v", d.ID, old, err)
		}
	})
}
