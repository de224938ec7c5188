package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// beginningTimeout is how long Beginning waits for a member that has carried out the latest trim that this node knows
// of.
const beginningTimeout = 2 * time.Second

// Beginning returns the starting point for a copy of a stream's log, such as a backup. The result is the last trimmed
// entry, without its Data. Its Term is replaced by the greatest term that any claim has had so far. Its ID is 0 if
// nothing was trimmed.
func (e *Engine) Beginning(ctx context.Context, id replication.StreamID, config replication.Configuration) (replication.Entry, error) {
	for {
		bounds, err := e.Bounds(ctx, id, config)
		if err != nil {
			return replication.Entry{}, err
		}
		base, err := e.Tiers.Before(ctx, id, config, bounds.First)
		if KindOf(err) == KindTrimmed {
			continue
		}
		base.Term = e.greatestTerm(ctx, id, config)
		return base, err
	}
}

// LocalBeginning is Engine.Beginning for the part of a stream that is on its members. It does not need the archive.
func (t *Tiers) LocalBeginning(ctx context.Context, id replication.StreamID, config replication.Configuration) (replication.Entry, error) {
	if _, err := t.engine.Bounds(ctx, id, config); err != nil {
		return replication.Entry{}, err
	}
	local, _ := t.Local(id)
	base, err := t.localBase(ctx, id, config, local.First)
	base.Term = t.engine.greatestTerm(ctx, id, config)
	return base, err
}

func (e *Engine) greatestTerm(ctx context.Context, id replication.StreamID, config replication.Configuration) (term replication.Term) {
	for _, r := range e.ask(ctx, id, e.newest(id, config), replication.Probe{}, false) {
		if s, ok := r.Msg.(replication.Status); ok {
			term = max(term, s.Promised)
		}
	}
	return term
}

// Before returns the position and the time of the entry that precedes the parameter first. The entry with the id first
// must be archived, or be the first entry on the members. Before fails with KindTrimmed if first has been trimmed.
func (t *Tiers) Before(ctx context.Context, id replication.StreamID, config replication.Configuration, first replication.EntryID) (replication.Entry, error) {
	base, err := t.localBase(ctx, id, config, first)
	if err != nil || base.ID < max(first, 1) {
		return base, err
	}
	t.engine.remember(id, t.engine.newest(id, config), Bounds{First: base.ID + 1})
	archived, err := t.resolve(ctx, id, base.ID+1)
	if err != nil {
		return base, err
	}
	if first < archived.First {
		return base, trimmed("read", id, archived.First)
	}
	return t.of(id).Before(ctx, id, first)
}

// localBase waits until some member's log begins at or above first, and returns the last entry that this member has
// trimmed or evicted.
func (t *Tiers) localBase(ctx context.Context, id replication.StreamID, config replication.Configuration, first replication.EntryID) (base replication.Entry, err error) {
	e := t.engine
	delay := backoff.Delay{Min: time.Millisecond, Max: 100 * time.Millisecond}
	for began := time.Now(); base.ID+1 < first; {
		for _, r := range e.ask(ctx, id, e.newest(id, config), replication.Summarize{}, false) {
			if s, ok := r.Msg.(replication.Summary); ok && s.Base.ID > base.ID {
				base.ID, base.Chain, base.AppendedAt = s.Base.ID, s.Base.Chain, s.BaseAt
			}
		}
		switch {
		case base.ID+1 >= first:
		case !delay.Wait(ctx) || e.closing.Err() != nil:
			return base, e.ended(ctx, "read", id)
		case time.Since(began) > beginningTimeout:
			return base, &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Err: fmt.Errorf("no member tells what is before entry %d", first)}
		}
	}
	return base, nil
}
