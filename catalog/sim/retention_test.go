package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
)

// Retention must keep up when the round trips for all streams, one after the other, take much longer than its period.
func TestRetentionOfManyStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := apart(0, 3, func(from, to int) time.Duration { return 50 * time.Millisecond })
		defer shut()
		s, ctx := sessions[0], t.Context()
		names := make([]string, 60)
		for i := range names {
			names[i] = fmt.Sprint("s", i)
			_, _, err := s.catalog.CreateStream(ctx, catalog.CreateRequest{Name: names[i], Retention: catalog.Retention{Age: maxAge}})
			if err == nil {
				_, _, err = s.claim(ctx, names[i], engine.Wait)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		answered := make(chan error, len(names))
		for _, name := range names {
			if _, err := s.insert(ctx, name, [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err != nil {
				t.Fatal(err)
			}
		}
		for range names {
			if err := <-answered; err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(maxAge + 3*retainEvery)
		if old := s.process.host.world.old(); len(old) > 0 {
			t.Errorf("%d replicas are not trimmed: %s", len(old), old[0])
		}
	})
}
