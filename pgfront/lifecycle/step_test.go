package lifecycle

import (
	"testing"
	"time"

	"github.com/walle-log/walle/pgfront/failure"
)

// walle.sessions shows a statement from its planning on, so a cancellation from then on must reach it, and no later one.
func TestCancelBeforeExecution(t *testing.T) {
	var l Lifecycle
	l.open()
	begin := func() error { return l.Begin("SELECT 1", 0, time.Time{}).Err() }
	endStep := func() { l.EndStep("idle") }
	cancel := func() { l.Interrupt(failure.ErrCancelled) }
	for name, c := range map[string]struct {
		events    []func()
		cancelled bool
	}{
		"late in the planning":  {[]func(){cancel, endStep}, true},
		"after the planning":    {[]func(){endStep, cancel}, true},
		"in an earlier message": {[]func(){cancel, endStep, l.EndMessage}, false},
		"between two messages":  {[]func(){endStep, l.EndMessage, cancel}, false},
	} {
		if err := begin(); err != nil {
			t.Fatalf("%s: the planning begins with %v", name, err)
		}
		for _, event := range c.events {
			event()
		}
		if err := begin(); (err != nil) != c.cancelled {
			t.Errorf("%s: the statement begins with %v", name, err)
		}
		l.End("idle")
	}
}
