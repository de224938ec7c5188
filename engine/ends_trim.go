package engine

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// maxLeaseWait is how long AwaitTrimmed waits for the lease of a silent writer. It exceeds the default lease.
const maxLeaseWait = 15 * time.Second

// AwaitTrimmed follows a successful trim, and returns true once no Fresh read can miss it: the writer knows of it, or has
// no lease. Engine.Trim does not wait that long, or one dead node would hold up the retention of all streams.
func (s *Ends) AwaitTrimmed(ctx context.Context, req TrimRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLeaseWait)
	defer cancel()
	pause := backoff.Delay{Min: trimPause, Max: 100 * time.Millisecond}
	for !s.awaitWriterTrimmed(ctx, req, req.First) {
		holders, known := s.engine.Status.Holders(ctx, req.Stream, req.Config, status.HolderSearch{})
		if known && len(holders) == 0 {
			break
		}
		if !pause.Wait(ctx) {
			return false
		}
	}
	return true
}

// awaitWriterTrimmed returns true once a writer with a lease knows of a trim, because reads on its node ask nobody. The
// replicas tell the writer whenever they answer a trim. It gives up on a silent writer after one question.
func (s *Ends) awaitWriterTrimmed(ctx context.Context, req TrimRequest, first replication.EntryID) bool {
	e := s.engine
	if req.Stream == replication.SystemStream || !s.catalog().KnowsAskEnd() || s.leaseOf(req.Stream).Term != 0 {
		return true
	}
	var version replication.EntryID
	if e.Tiers.known(req.Stream, first).Last.ID > 0 { // the catalog says where an archived stream begins
		version = s.catalog().Version()
	}
	target := Target{Stream: req.Stream, Config: e.newest(req.Stream, req.Config)}
	tally := s.asker.Ask(target)[0].Wait(ctx)
	writer := tally.Writer()
	target.Config = replication.Configuration{Members: []replication.NodeID{writer}}
	for deadline := e.uptime() + s.timeout(); writer != 0 && e.uptime() < deadline && ctx.Err() == nil; {
		switch a := tally.Of(writer); {
		case a == nil && s.asker.Silence(writer) >= s.timeout():
			return false
		case a == nil:
		case a.Lease.Term == 0, a.First >= first && a.Catalog >= version:
			return true
		default:
			backoff.Sleep(ctx, trimPause)
			_, _ = e.trimOnce(ctx, req, false, s.timeout()) // the trim has succeeded already
		}
		tally = s.asker.Ask(target)[0].Wait(ctx)
	}
	return writer == 0 && tally.IsMajority()
}
