// Package enforcer completes the pending changes of independent streams, such as a RENAME that the stream's members
// have yet to hear of. It is a job and not a part of the statement, because a region may be cut off for much longer than
// a statement waits. catalog.Pending.Enforce takes the steps; this package decides which node takes them, and when.
//
// To test it: go test ./sqltests ./server/sim
package enforcer

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Enforcer is the job of one node. All fields are required.
type Enforcer struct {
	Catalog *catalog.Catalog
	Random  func() uint64
	Logger  *slog.Logger
}

const (
	// retryAfter is the least pause before a retry. The node that writes the catalog makes the first attempt, but every
	// node retries, because the catalog may have no writer, or its writer may not reach the stream's members.
	retryAfter = time.Second
	// retriesAtOnce limits the retries of one node. When a region returns with hundreds of pending changes, every node
	// would ask about all of them at once, and that would keep the region's nodes from catching up with the catalog.
	retriesAtOnce = 4
)

// Run runs the job until ctx ends, with a goroutine for each log that has a pending change.
func (e Enforcer) Run(ctx context.Context) {
	select {
	case <-e.Catalog.CaughtUp():
	case <-ctx.Done():
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	retries := semaphore.NewWeighted(retriesAtOnce)
	busy, finished := make(map[replication.StreamID]bool), make(chan replication.StreamID)
	for {
		replaced := e.Catalog.Watch()
		for _, mark := range e.Catalog.Snapshot().PendingChanges() {
			if busy[mark.ID] {
				continue
			}
			busy[mark.ID] = true
			running.Go(func() {
				e.enforce(ctx, mark.ID, retries)
				select {
				case finished <- mark.ID:
				case <-ctx.Done():
				}
			})
		}
		select {
		case <-replaced:
		case log := <-finished:
			delete(busy, log)
		case <-ctx.Done():
			return
		}
	}
}

// enforce retries until some node has completed the pending changes of a log, or ctx ends. On the node that writes the
// catalog, the first try skips the queue of retries, because a statement is waiting for its result.
func (e Enforcer) enforce(ctx context.Context, log replication.StreamID, retries *semaphore.Weighted) {
	if e.Catalog.IsWriter() && e.try(ctx, log) {
		return
	}
	for backoff.Sleep(ctx, retryAfter+time.Duration(e.Random()%uint64(retryAfter))) && retries.Acquire(ctx, 1) == nil {
		complete := e.try(ctx, log)
		retries.Release(1)
		if complete {
			return
		}
	}
}

func (e Enforcer) try(ctx context.Context, log replication.StreamID) (complete bool) {
	err := e.Catalog.Pending.Enforce(ctx, log)
	if err != nil {
		e.Logger.Debug("a change of an independent stream is still pending", "stream_id", log, "reason", err)
	}
	return err == nil
}
