package keys

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// unreachableArchive has the entries up to last, and returns none of them.
type unreachableArchive struct {
	engine.Archive
	last engine.Mark
}

var errUnreachable = errors.New("the archive cannot be reached")

func (a unreachableArchive) Known(replication.StreamID, replication.EntryID) engine.Archived {
	return engine.Archived{First: 1, Last: a.last}
}

func (unreachableArchive) Resolve(context.Context, replication.StreamID, replication.EntryID) (engine.Archived, error) {
	return engine.Archived{}, &engine.Error{Kind: engine.KindIO, Err: errUnreachable}
}

// TestLateNewsOfRecovery: a segment whose end is evicted is trusted only until the node hears of a recovery.
func TestLateNewsOfRecovery(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1, t.TempDir())
		f.append(100, 7)
		f.append(100, 7)
		e, s := f.index.cfg.Engine, f.index.stream(testStream, segment.Key)
		evicted := s.list()[0]
		_, err := e.Trim(t.Context(), engine.TrimRequest{Stream: testStream, Config: f.config, First: 200})
		f.must(err)
		time.Sleep(enginetest.Grace + 2*time.Second) // until the entries are erased
		e.Tiers.Use(unreachableArchive{last: engine.Mark{Position: lastOf(s.list())}})
		f.must(s.verify(t.Context(), evicted))
		f.config.Number, f.config.Recovered = 2, 2
		f.must(e.Configure(testStream, f.config))
		if err := s.verify(t.Context(), evicted); !errors.Is(err, errUnreachable) {
			t.Errorf("the segment was not compared with the archive: got %v", err)
		}
	})
}
