package pgfront

import (
	"testing"
	"time"
)

// walle.sessions shows a statement from its planning on, so a cancellation from then on must reach it, and no later one.
func TestCancelBeforeExecution(t *testing.T) {
	var l lifecycle
	l.open()
	begin := func() error { return l.begin("SELECT 1", 0, time.Time{}).Err() }
	endStep := func() { l.endStep("idle") }
	cancel := func() { l.interrupt(errCancelled) }
	for name, c := range map[string]struct {
		events    []func()
		cancelled bool
	}{
		"late in the planning":  {[]func(){cancel, endStep}, true},
		"after the planning":    {[]func(){endStep, cancel}, true},
		"in an earlier message": {[]func(){cancel, endStep, l.endMessage}, false},
		"between two messages":  {[]func(){endStep, l.endMessage, cancel}, false},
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
		l.end("idle")
	}
}
