package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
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

// Among more streams than one call may name, each gets its own outcome.
func TestReignsOfManyStreams(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		searches := make([]status.ReignSearch, 300)
		for i := range searches {
			searches[i] = status.ReignSearch{Stream: stream + 1 + replication.StreamID(i), Config: f.config}
			if i%7 > 0 {
				f.Host(searches[i].Stream, f.config)
			}
		}
		f.Nodes[0].Engine.Status.FindReigns(f.ctx, searches)
		for i, s := range searches {
			if i%7 == 0 {
				wantKind(t, s.Err, engine.KindNoQuorum)
			} else if s.Err != nil {
				t.Errorf("stream %v: %v", s.Stream, s.Err)
			}
		}
	})
}
