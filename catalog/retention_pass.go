package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/timetable"
	"github.com/walle-log/walle/replication"
)

// trimsAtOnce is how many streams a pass trims at the same time if it is late. A trim takes several round trips and a
// sync, and on a busy node each of them waits behind the appends.
const trimsAtOnce = 128

// firsts holds the first entry of each stream with a Retention, as a pass has left it.
type firsts map[replication.StreamID]replication.EntryID

// retain trims the streams on this node by their Retention until ctx ends. While the disk is low, it takes up to a
// tenth of the time.
func (c *Catalog) retain(ctx context.Context) {
	var left firsts
	began := time.Now()
	for earliest, next := began, began.Add(c.cfg.RetainEvery); ; {
		select {
		case now := <-time.After(c.lookIn()):
			if now.Before(next) && (now.Before(earliest) || !c.diskLow(ctx)) {
				continue
			}
		case <-ctx.Done():
			return
		}
		began = time.Now()
		left = c.trimStreams(ctx, left)
		earliest, next = began.Add(10*time.Since(began)), began.Add(c.cfg.RetainEvery)
	}
}

// lookIn returns how long to wait before the next look at the clock and the disk.
func (c *Catalog) lookIn() time.Duration {
	mean := c.cfg.RetainEvery / 64
	return mean/2 + time.Duration(c.cfg.Random()%uint64(mean))
}

// diskLow reports whether the node will soon take no new entries.
func (c *Catalog) diskLow(ctx context.Context) bool {
	space := c.cfg.Engine.Spaces(ctx, []replication.NodeID{c.cfg.Self.ID})[0]
	return space.Free < 2*space.Reserve
}

// trimStreams makes one pass. It takes the streams in the order of their ids, so that the files that neighbors share
// on a disk become free as a whole.
func (c *Catalog) trimStreams(ctx context.Context, before firsts) firsts {
	s, err := c.Refresh(ctx)
	if err != nil {
		return before // a majority may answer the next time
	}
	streams := slices.DeleteFunc(slices.Collect(s.on(c.cfg.Self.ID, 0)), func(d *Desc) bool { return d.Retention == Retention{} })
	urgent, left := c.diskLow(ctx), make([]replication.EntryID, len(streams))
	timetable.Run(ctx, len(streams), c.cfg.RetainEvery*5/6, trimsAtOnce, func(i int) {
		d := *streams[i]
		if urgent || c.isRetainer(d) || c.knownFirst(d) == before[d.ID] {
			c.trimOrLog(ctx, d)
		}
		left[i] = c.knownFirst(d)
	})
	after := make(firsts, len(streams))
	for i, d := range streams {
		after[d.ID] = left[i]
	}
	return after
}

// isRetainer reports whether this node is the first live member of a stream. The others would only repeat its work, so
// they leave the stream alone unless it has not been trimmed since their last pass: that member's replica may be damaged.
func (c *Catalog) isRetainer(d Desc) bool {
	members := d.Config.Nodes()
	return !slices.ContainsFunc(members[:slices.Index(members, c.cfg.Self.ID)], c.cfg.Alive)
}

func (c *Catalog) knownFirst(d Desc) replication.EntryID {
	known, _ := c.cfg.Engine.Known(d.ID)
	return known.First
}

// maxLimited is how many streams can wait for retainLimited. Further ones wait for the next pass.
const maxLimited = 1024

// retainSoon has a stream trimmed without waiting for a pass. d is the stream, or a consumer that held it.
func (c *Catalog) retainSoon(d Desc) {
	id := d.ID
	if d.Consumer != nil {
		id = d.Consumer.Stream
	}
	select {
	case c.limited <- id:
	default:
	}
}

// retainLimited trims the streams of retainSoon until ctx ends.
func (c *Catalog) retainLimited(ctx context.Context) {
	for {
		select {
		case id := <-c.limited:
			if d, ok := c.Snapshot().StreamByID(id); ok {
				c.trimOrLog(ctx, d)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (c *Catalog) trimOrLog(ctx context.Context, d Desc) {
	if err := c.trimStream(ctx, d); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Info("old entries of a stream are not trimmed yet", "stream", d.Name, "reason", err)
	}
}
