package purge

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// stored is a replica in this node's store, or a copy that is set aside.
type stored struct {
	key      replication.StreamID // see node.Copy
	first    replication.EntryID  // the stream's first entry at some time during the pass; 0 until known
	obstacle error                // the error of the last check
	since    time.Time            // when checks began to fail; zero if the last check did not fail
}

// checksAtOnce is how many streams' members are asked at the same time.
const checksAtOnce = 16

// errHidden reports trimmed entries that are kept for running statements. It never becomes a Hold, because such
// entries are erased when their grace period ends, if the disk has room.
var errHidden = errors.New("trimmed entries are kept for running statements")

// briefGrace is an upper bound for how long a node keeps trimmed entries (engine/grace) if the stream has no readers.
const briefGrace = 15 * time.Second

// awaitDeletions waits until the store has deleted everything that was trimmed or dropped before the call.
//
// A node that becomes a member again moves its void copy to another key. The move may happen after the keys are listed
// and before the old key is checked. The check then finds nothing, and the new key is not in the list. So the keys are
// listed again until there is no new copy.
func (p *pass) awaitDeletions(ctx context.Context) error {
	listed := make(map[replication.StreamID]bool)
	for again := false; ; again = true {
		keys, err := p.Store.Streams()
		if err != nil {
			return err
		}
		// P3. Refresh after the listing, so that the catalog knows every listed stream.
		if _, err := p.Catalog.Refresh(ctx); err != nil {
			return err
		}
		var open []*stored
		for _, key := range keys {
			id := node.StreamOf(key)
			if isNewReplica := again && key == id; !listed[key] && !isNewReplica && id != replication.SystemStream {
				open, listed[key] = append(open, &stored{key: key}), true
			}
		}
		if len(open) == 0 {
			return ctx.Err()
		}
		p.awaitChecks(ctx, open)
	}
}

// awaitChecks repeats the check of each copy until it passes, or becomes a Hold.
func (p *pass) awaitChecks(ctx context.Context, open []*stored) {
	began := time.Now()
	for delay := newDelay(); len(open) > 0 && delay.Wait(ctx); {
		p.checkAll(ctx, open)
		open = slices.DeleteFunc(open, func(c *stored) bool {
			switch name := nameOf(p.Catalog.Snapshot().DescribeAny(node.StreamOf(c.key))); {
			case c.obstacle == nil:
				p.firsts[c.key] = c.first
				return true
			case errors.Is(c.obstacle, errHidden):
				if time.Since(began) > briefGrace {
					p.progress("waiting until ten minutes after the trim of "+name+", which was read or backed up shortly before", 0)
				}
				c.since = time.Time{}
			case c.since.IsZero():
				c.since = time.Now()
			case time.Since(c.since) > p.Engine.Patience.For(patience):
				p.holdIf(name+" cannot be checked", c.obstacle)
				return true
			}
			return false
		})
	}
}

func (p *pass) checkAll(ctx context.Context, list []*stored) {
	var checks errgroup.Group
	checks.SetLimit(checksAtOnce)
	for _, c := range list {
		checks.Go(func() error {
			c.obstacle = p.check(ctx, c)
			return nil
		})
	}
	_ = checks.Wait()
}

// check returns nil if the store has no trimmed or dropped entry under c.key. It asks the store rather than the
// replica, whose deletions may be deferred or still in progress.
func (p *pass) check(ctx context.Context, c *stored) (err error) {
	s, id := p.Catalog.Snapshot(), node.StreamOf(c.key)
	d, exists := s.StreamByID(id)
	switch {
	case slices.Contains(s.RestoresOn(p.Self), id):
		return nil
	case !exists: // the stream was dropped, or a recovered catalog does not know it
		d, c.first = s.DescribeAny(id), allEntries
	case c.first == 0:
		if c.first, err = p.firstOf(ctx, s, d); err != nil {
			return err
		}
	}
	if c.first == 1 {
		return nil
	}
	_, found, err := node.FirstPosition(p.Store.Scan(node.ScanRequest{Stream: c.key, From: 1, To: c.first - 1, NoData: true}))
	if !found && err == nil {
		return nil
	}
	switch replica, hosted := p.Engine.Progress(id); {
	case !exists || c.key != id || !d.Config.Has(p.Self):
		self, _ := s.NodeByID(p.Self)
		return setAside(d, self.Name)
	case hosted && replica.First() >= c.first && p.Engine.Pins.Oldest(id, c.first) < c.first:
		if p.Store.Space().Cramped {
			return store.ErrNoRoom
		}
		return errHidden
	case err != nil:
		return err
	}
	return missedTrim(d)
}

// allEntries stands in for the first entry of a stream that does not exist, so that all entries lie below it.
const allEntries = ^replication.EntryID(0)

// firstOf asks a majority where a stream begins (P3). For the log of a consumer with workers, it first has the
// dispatcher trim that log.
func (p *pass) firstOf(ctx context.Context, s *state.Snapshot, d state.Desc) (replication.EntryID, error) {
	if d.IsRecovering() {
		return 0, errors.New("it is being recovered")
	}
	if !d.Config.Majority(p.Alive) { // each of thousands of streams would otherwise wait for its timeout
		return 0, errors.New("a majority of its members is down")
	}
	if d.Consumer != nil && d.Consumer.Workers != nil {
		if err := p.purgeQueue(ctx, s, d); err != nil {
			return 0, err
		}
	}
	b, err := p.Engine.Latest(ctx, d.ID, d.Config)
	if err != nil {
		return 0, err
	}
	return max(b.First, 1), nil
}

func (p *pass) purgeQueue(ctx context.Context, s *state.Snapshot, log state.Desc) error {
	stream, _ := s.StreamByID(log.Consumer.Stream)
	first, err := p.firstOf(ctx, s, stream)
	if err != nil || first == 1 {
		return err
	}
	err = p.Dispatch.Purge(ctx, dispatch.Target{Log: log, Timeout: patience}, first)
	if errors.Is(err, dispatch.ErrTrimmedUnfinished) {
		return unfinished(log)
	}
	return err
}
