package memory

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/query/datum"
)

// A cancelled statement does not wait for the value that it is at, but for a place among those
// left behind: without that bound, clients with short timeouts could have any number computed.
func TestRunDetached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		m := NewLimit(1<<40, 0)
		release := make(chan struct{})
		endless := func() (datum.Value, error) { <-release; return datum.Int(1), nil }
		ended := 0
		for range maxDetached + 1 {
			go func() {
				if v, err := m.RunDetached(ctx, endless); !errors.Is(err, context.Canceled) {
					t.Errorf("%d, %v; want that it is cancelled", v.Int(), err)
				}
				ended++
			}()
			synctest.Wait()
		}
		if ended != maxDetached {
			t.Errorf("%d cancelled statements have ended, want %d", ended, maxDetached)
		}
		close(release)
		synctest.Wait()
		if ended != maxDetached+1 {
			t.Error("the last one has not ended")
		}
	})
}
