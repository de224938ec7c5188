package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/tools/longtest"
)

// A drain of many small streams must take the time of its round trips, and not that of timers.
func TestDrainOfSmallStreams_Slow(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := apart(0, 4, func(from, to int) time.Duration {
			if from == 3 || to == 3 { // the others are a majority before the new member answers
				return 5 * time.Millisecond
			}
			return time.Millisecond
		})
		defer shut()
		s, ctx := sessions[0], t.Context()
		for i := range 60 {
			name, answered := fmt.Sprint("s", i), make(chan error, 1)
			_, _, err := s.catalog.Statements.CreateStream(ctx, state.CreateRequest{Name: name, Members: []string{"n1", "n2", "n3"}})
			if err == nil {
				_, _, err = s.claim(ctx, name, engine.Wait)
			}
			if err == nil {
				_, err = s.insert(ctx, name, [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err })
			}
			if err == nil {
				err = <-answered
			}
			if err == nil {
				_, err = s.release(ctx, name)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if _, err := s.catalog.Statements.ChangeNode(ctx, "n3", state.NodeDraining, false); err != nil {
			t.Fatal(err)
		}
		for changed := s.catalog.Watch(); s.catalog.Snapshot().StreamsOn(nodeID(2)) > 0; changed = s.catalog.Watch() {
			<-changed
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the drain takes %v", took)
		}
	})
}
