package catalog

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/timetable"
	"github.com/walle-log/walle/replication"
)

// trimsAtOnce is how many streams a pass trims at the same time if it is late. A trim takes several round trips and a
// sync, and on a busy node each of them waits behind the appends.
const trimsAtOnce = 128

// checkEvery is once in how many passes a member trims a stream although another one seems to.
const checkEvery = 32

// pass is a visit of all streams on this node that have a Retention.
type pass struct {
	number uint64
	firsts map[replication.StreamID]replication.EntryID // where each stream began before the visit
}

// retain trims the streams on this node by their Retention until ctx ends. While the disk is low, it takes up to a
// tenth of the time.
func (c *Catalog) retain(ctx context.Context) {
	var last pass
	began := time.Now()
	for earliest, next := began, began.Add(c.cfg.RetainEvery); ; {
		select {
		case now := <-time.After(c.lookIn()):
			if now.Before(next) && (now.Before(earliest) || !c.diskLow()) {
				continue
			}
		case <-ctx.Done():
			return
		}
		began = time.Now()
		last = c.trimStreams(ctx, last)
		earliest, next = began.Add(10*time.Since(began)), began.Add(c.cfg.RetainEvery)
	}
}

// lookIn returns how long to wait before the next look at the clock and the disk.
func (c *Catalog) lookIn() time.Duration {
	mean := c.cfg.RetainEvery / 64
	return mean/2 + time.Duration(c.cfg.Random()%uint64(mean))
}

// diskLow reports whether the node will soon take no new entries.
func (c *Catalog) diskLow() bool {
	space := c.cfg.Engine.SpaceHere()
	return space.Free < 2*space.Reserve
}

// trimStreams makes the pass after last. It takes the streams in the order of their ids, so that the files that
// neighbors share on a disk become free as a whole.
//
// The other members would only repeat the work of the first live one. But its replica may be damaged, so they trim a
// stream if nobody has since their last pass, and now and then in any case: the trims may be those of a client.
func (c *Catalog) trimStreams(ctx context.Context, last pass) pass {
	s, err := c.Refresh(ctx)
	if err != nil {
		return last // a majority may answer the next time
	}
	var streams []replication.StreamID
	for d := range s.Held(c.cfg.Self.ID) {
		if d.Retention != (state.Retention{}) {
			streams = append(streams, d.ID)
		}
	}
	this := pass{number: last.number + 1, firsts: make(map[replication.StreamID]replication.EntryID, len(streams))}
	var mu sync.Mutex // guards this.firsts
	timetable.Run(ctx, len(streams), c.cfg.RetainEvery*5/6, trimsAtOnce, func(i int) {
		d, _ := s.StreamByID(streams[i])
		known, _ := c.cfg.Engine.Known(d.ID)
		mu.Lock()
		this.firsts[d.ID] = known.First
		mu.Unlock()
		neglected, checked := known.First == last.firsts[d.ID], (this.number+uint64(i))%checkEvery == 0
		if c.isFirstLive(d) || neglected || checked || c.diskLow() {
			c.trimOrLog(ctx, d)
		}
	})
	return this
}

// isFirstLive reports whether this node is the first live member of a stream.
func (c *Catalog) isFirstLive(d state.Desc) bool {
	members := d.Config.Nodes()
	return !slices.ContainsFunc(members[:slices.Index(members, c.cfg.Self.ID)], c.cfg.Alive)
}

func (c *Catalog) trimOrLog(ctx context.Context, d state.Desc) {
	err := c.trimStream(ctx, d)
	if err != nil && ctx.Err() == nil && engine.KindOf(err) != engine.KindTrimmed { // another member was faster
		c.cfg.Logger.Info("old entries of a stream are not trimmed yet", "stream", d.Name, "reason", err)
	}
}
