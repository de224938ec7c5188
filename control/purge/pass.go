package purge

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// pass is one purge of this node.
type pass struct {
	*Config
	progress func(step string, bytesLeft uint64)
	firsts   map[replication.StreamID]replication.EntryID // for each key, an id below which the store has no entries
	holds    []Hold
}

const (
	// patience is how long an obstacle must last before it becomes a Hold. Most obstacles disappear quickly.
	patience = 10 * time.Second
	// indexPatience is how long a purge waits for indexes that make no progress but report no failure. Their builders
	// may be busy with other streams.
	indexPatience = 5 * time.Minute
)

func (p *pass) run(ctx context.Context) []Hold {
	began := p.Engine.TimeOfDay(time.Now())
	p.progress("checking streams", 0)
	p.holdIf("its streams cannot be listed", p.awaitDeletions(ctx))
	p.progress("rewriting indexes", 0)
	p.holdIf("its indexes cannot be purged", p.purgeIndexes(ctx))
	p.holdIf("its files cannot be purged", p.Store.Purge(ctx, p.progress))
	if len(p.holds) == 0 { // P2
		_, err := p.Catalog.Propose(ctx, "purge", &state.NodePurged{Node: p.Self, UpTo: began.UnixMicro()})
		p.holdIf("it cannot record its purge in the catalog", err)
	}
	return shorten(p.holds)
}

func (p *pass) holdIf(failure string, err error) {
	if err != nil {
		p.holds = append(p.holds, holdOf(failure, err))
	}
}

func newDelay() backoff.Delay { return backoff.Delay{Min: 10 * time.Millisecond, Max: time.Second} }

func (p *pass) purgeIndexes(ctx context.Context) error {
	left, advanced := 0, time.Now()
	for delay := newDelay(); ; {
		pending, err := p.Keys.Purge(p.firsts)
		if len(pending) == 0 {
			return err
		}
		if len(pending) != left {
			left, advanced = len(pending), time.Now()
		}
		if idle := time.Since(advanced); idle > indexPatience || (err != nil && idle > patience) {
			return cmp.Or(err, errors.New("files of "+nameOf(p.Catalog.Snapshot().DescribeAny(pending[0]))+" remain"))
		}
		if !delay.Wait(ctx) {
			return ctx.Err()
		}
	}
}
