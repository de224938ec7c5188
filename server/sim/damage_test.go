package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A replica has lost its first entries, and does not know it yet. Neither retention nor a trim by time may take them
// for old ones, and retention must still trim them once they are.
func TestTrimsByTimeMeetHole(t *testing.T) {
	for name, meet := range map[string]func(context.Context, *session, state.Desc) error{
		"retention": func(context.Context, *session, state.Desc) error {
			time.Sleep(2 * retainEvery)
			return nil
		},
		"TRIM BEFORE": func(ctx context.Context, s *session, d state.Desc) error {
			_, err := s.trim(ctx, d.Name, 2)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				with := calm(3, equal)
				with.damaged = true
				sessions, shut := startWorld(0, with)
				defer shut()
				s, w := sessions[0], sessions[0].process.host.world
				time.Sleep(scrubEvery * 6 / 10) // the first round is over
				d := appendOneByOne(t, s, state.Retention{Age: maxAge}, 6)
				if !s.process.disk.lose(d.ID, 1, 4) {
					t.Fatal("the entries are not on all disks")
				}
				if err := meet(t.Context(), s, d); err != nil {
					t.Fatal(err)
				}
				expectTrimmed(t, s, maxAge+3*retainEvery)
				log, err := w.catalogLog()
				if err == nil {
					err = w.checkTrims(log)
				}
				if err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// appendOneByOne creates a stream with n entries, each of which has a time of its own.
func appendOneByOne(t *testing.T, s *session, r state.Retention, n replication.EntryID) state.Desc {
	d, _, err := s.catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Options: state.Options{Retention: r, Lease: time.Minute}})
	if err == nil {
		_, _, err = s.claim(t.Context(), d.Name, engine.Wait)
	}
	answered := make(chan error, 1)
	for ; n > 0 && err == nil; n-- {
		if _, err = s.insert(t.Context(), d.Name, [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err == nil {
			err = <-answered
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}
