package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// pendingRead is a read from the archive that continues while Next is interrupted. A reader that follows a stream
// interrupts Next for each heartbeat to its client. If the read started over each time, an archive that is slower than
// the heartbeats would never return its entries, or its error.
type pendingRead struct {
	cancel  context.CancelFunc
	done    chan struct{} // closed once entries or err is set
	entries []replication.Entry
	err     error
}

// readArchive returns the first entries of run. After ctx has ended, the next call must be for the same run.
func (s *scanner) readArchive(ctx context.Context, run ArchiveRun) ([]replication.Entry, error) {
	if !s.req.Follow {
		return s.archived.Read(ctx, run)
	}
	if s.pending == nil {
		detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
		p := &pendingRead{cancel: cancel, done: make(chan struct{})}
		s.pending = p
		go func() {
			defer close(p.done)
			p.entries, p.err = s.archived.Read(detached, run)
		}()
	}
	select {
	case <-s.pending.done:
	case <-ctx.Done():
	}
	if ctx.Err() != nil { // the next call takes the result
		return nil, ctx.Err()
	}
	defer s.closePending()
	return s.pending.entries, s.pending.err
}

func (s *scanner) closePending() {
	if s.pending != nil {
		s.pending.cancel()
		<-s.pending.done
		s.pending = nil
	}
}
