package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// ErrTrimmedUnfinished means that a queue still needs the keys or errors of trimmed entries, for example because they
// are parked.
var ErrTrimmedUnfinished = errors.New("trimmed entries are unfinished")

// Purge trims a consumer's log, so that no record contains the key or the error of a stream entry whose id is less
// than the parameter first. If necessary, it asks the dispatcher to write a new snapshot. The state of the queue does
// not change.
func (s *Service) Purge(ctx context.Context, t Target, first replication.EntryID) error {
	found, err := s.findQuotes(ctx, t.Log, first)
	if err != nil || found.last == 0 {
		return err
	}
	if found.last >= found.snapshot {
		if _, err := s.Control(ctx, t, writeSnapshot, nil); err != nil {
			return err
		}
		if found, err = s.findQuotes(ctx, t.Log, first); err != nil {
			return err
		}
	}
	if err := s.trimToSnapshot(ctx, t, found.snapshot); err != nil {
		return err
	}
	if found.last >= found.snapshot {
		return ErrTrimmedUnfinished
	}
	return nil
}

// quotes is the result of findQuotes. A record quotes an entry if it contains that entry's key or error.
type quotes struct {
	last     replication.EntryID // the last record that quotes a trimmed entry; 0 if none does
	snapshot replication.EntryID // the latest snapshot
}

func (s *Service) findQuotes(ctx context.Context, log state.Desc, first replication.EntryID) (found quotes, err error) {
	b, err := s.Engine.Latest(ctx, log.ID, log.Config)
	id := max(b.First, 1)
	if err != nil || id > b.Commit {
		return found, err
	}
	req := engine.ReadRequest{Stream: log.ID, Config: log.Config, From: id, To: b.Commit}
	err = readRecords(ctx, s.Engine, req, func(r state.Dispatch) error {
		quoted, err := queue.QuotesBelow(r.Changes, r.Extended, first)
		if quoted {
			found.last = id
		}
		found.snapshot = r.Snapshot
		id++
		return err
	})
	return found, err
}

// trimToSnapshot trims all records before a snapshot. A purge cannot keep the usual trimMargin for lagging replicas,
// so trimToSnapshot first gives all members time to commit the snapshot.
func (s *Service) trimToSnapshot(ctx context.Context, t Target, snapshot replication.EntryID) error {
	waiting, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	anyBehind := func() bool {
		for _, r := range s.Engine.Reports(waiting, t.Log.ID, t.Log.Config) {
			if r.Status.Commit < snapshot {
				return true
			}
		}
		return false
	}
	for delay := (backoff.Delay{Min: 5 * time.Millisecond, Max: time.Second}); anyBehind() && delay.Wait(waiting); {
	}
	_, err := s.Engine.Trim(ctx, engine.TrimRequest{Stream: t.Log.ID, Config: t.Log.Config, First: snapshot})
	return err
}
