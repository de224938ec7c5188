package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/backoff"
)

// unfedAfter is how long a stopped server waits for WALLE before it starts without a feed, to answer reads.
const unfedAfter = 3 * time.Second

// awaitCluster calls a function that waits for WALLE. If that takes long, the server answers reads meanwhile.
func (s *supervisor) awaitCluster(ctx context.Context, wait func(context.Context) error) error {
	_, stop := beside(ctx, func(ctx context.Context) error {
		for pause := (backoff.Delay{Min: unfedAfter, Max: time.Minute}); pause.Wait(ctx); {
			if err := s.serveUnfed(ctx); ctx.Err() == nil {
				s.status.warnOf(aboutServer, fmt.Errorf("no reads until WALLE answers: %w", err))
			}
		}
		return nil
	})
	defer stop()
	return wait(ctx)
}

// serveUnfed runs a standby with the WAL that the directory has, until ctx ends.
func (s *supervisor) serveUnfed(ctx context.Context) error {
	dir, err := s.member.inspect(ctx)
	if err != nil {
		return err
	}
	m := s.member.get()
	if dir.Past, err = s.in.Past(ctx, m); err != nil {
		return err
	}
	if err := decide.Readable(decide.State{History: m.History, End: m.End}, dir, m.Led, s.ShowUnconfirmed); err != nil {
		return err
	}
	s.Log.Warn("WALLE does not answer: starting PostgreSQL for reads")
	server, err := s.in.StartUnfed(ctx)
	if err != nil {
		return err
	}
	defer server.Close()
	defer s.status.setRole(roster.Starting)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-server.Done():
			return errEnded
		case <-s.Reloads:
			server.Reload()
		case <-time.After(pollStream):
			s.status.setUnfed(server.Open())
		}
	}
}
