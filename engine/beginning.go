package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/replication"
)

// beginningTimeout is how long Beginning waits for a member that has trimmed as much as this node
// knows of.
const beginningTimeout = 2 * time.Second

// Beginning returns what a copy of a stream's log needs to know of the past that is gone: the last entry
// that was trimmed, without Data, and as its Term the greatest one that a claim has had so far. The entry
// is 0 if nothing was trimmed.
func (e *Engine) Beginning(ctx context.Context, id replication.StreamID, config replication.Configuration) (replication.Entry, error) {
	bounds, err := e.Bounds(ctx, id, config)
	if err != nil {
		return replication.Entry{}, err
	}
	var base replication.Entry
	for _, r := range e.ask(ctx, id, e.newest(id, config), replication.Probe{}, false) {
		if s, ok := r.Msg.(replication.Status); ok {
			base.Term = max(base.Term, s.Promised)
		}
	}
	for began := time.Now(); base.ID+1 < bounds.First; {
		for _, r := range e.ask(ctx, id, e.newest(id, config), replication.Summarize{}, false) {
			if s, ok := r.Msg.(replication.Summary); ok && s.Base.ID > base.ID {
				base.ID, base.Chain, base.AppendedAt = s.Base.ID, s.Base.Chain, s.BaseAt
			}
		}
		switch {
		case ctx.Err() != nil || e.closing.Err() != nil:
			return base, e.ended(ctx, "read", id)
		case base.ID+1 < bounds.First && time.Since(began) > beginningTimeout:
			return base, &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Err: fmt.Errorf("no member tells what is before entry %d", bounds.First)}
		}
	}
	return base, nil
}
