package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// A member that has not granted a long lease may be the only survivor. Until it has, the writer must not rely on
// more than claims wait for after a recovery.
func TestAssuredNeedsAllMembers(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.Nodes[2].Stop()
		c := f.claim(0, engine.Wait, time.Hour)
		if got := c.Assured(long); got <= 0 || got > long || c.Assured(time.Hour) <= long {
			t.Errorf("without n3 the lease is assured for %v", got)
		}
		f.Nodes[2].Start()
		c.AwaitUnanimous(f.ctx, long)
		if got := c.Assured(long); got <= long {
			t.Errorf("with n3 the lease is assured for %v", got)
		}
	})
}
