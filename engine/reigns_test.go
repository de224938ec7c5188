package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// The members of a stream that has just been created may not have heard of it yet. That is no lack of a majority.
func TestReignsOfNewStream(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, created := newFixture(t, 3), stream+1
		ask := func() error {
			_, err := f.Nodes[0].Engine.Status.Reigns(f.ctx, created, f.config)
			return err
		}
		wantKind(t, ask(), engine.KindNoQuorum)

		answered := make(chan error, 1)
		go func() { answered <- ask() }()
		time.Sleep(50 * time.Millisecond)
		f.Host(created, f.config)
		if err := <-answered; err != nil {
			t.Error(err)
		}
	})
}
