// Package enforcer completes the pending changes of independent streams, such as a RENAME that the stream's members
// have yet to hear of. It is a job and not a part of the statement, because a region may be cut off for much longer than
// a statement waits. catalog.Pending.Enforce takes the steps; this package decides which node takes them, and when.
package enforcer

import (
	"context"
	"log/slog"
	"sync"
	"time"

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

// writerFirst is the least time for which the other nodes leave a change to the catalog's writer. They cannot leave it
// for good: there may be no writer, or it may not reach the stream's members.
const writerFirst = time.Second

// Run runs the job until ctx ends. Each log has its own goroutine, so that one that is cut off does not delay the others.
func (e Enforcer) Run(ctx context.Context) {
	select {
	case <-e.Catalog.CaughtUp():
	case <-ctx.Done():
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	busy, finished := make(map[replication.StreamID]bool), make(chan replication.StreamID)
	for {
		replaced := e.Catalog.Watch()
		for _, mark := range e.Catalog.Snapshot().PendingChanges() {
			if busy[mark.ID] {
				continue
			}
			busy[mark.ID] = true
			running.Go(func() {
				e.enforce(ctx, mark.ID)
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

// enforce tries until some node has completed the present changes of a log, or ctx ends.
func (e Enforcer) enforce(ctx context.Context, log replication.StreamID) {
	delay := backoff.Delay{Min: 10 * time.Millisecond, Max: time.Second}
	for {
		if !e.Catalog.IsWriter() && !backoff.Sleep(ctx, writerFirst+time.Duration(e.Random()%uint64(writerFirst))) {
			return
		}
		err := e.Catalog.Pending.Enforce(ctx, log)
		if err == nil || !delay.Wait(ctx) {
			return
		}
		e.Logger.Debug("a change of an independent stream is still pending", "stream_id", log, "reason", err)
	}
}
