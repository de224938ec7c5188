package retention

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/timetable"
	"github.com/walle-log/walle/replication"
)

// trimsAtOnce is how many streams a pass trims at the same time if it is late. A trim takes several round trips and a
// sync, and on a busy node each of them waits behind the appends.
const trimsAtOnce = 128

// checkEvery makes each member trim a stream once in this many passes, even if another member seems to be trimming it.
const checkEvery = 32

// pass is a visit of all streams on this node that have a Retention.
type pass struct {
	number uint64
	firsts map[replication.StreamID]replication.EntryID // where each stream began before the visit
}

// runPasses makes a pass at each interval until ctx ends. While the disk is low, passes follow each other sooner, and
// take up to a tenth of the time.
func (t *Trimmer) runPasses(ctx context.Context) {
	var last pass
	began := time.Now()
	for earliest, next := began, began.Add(t.cfg.Every); ; {
		select {
		case now := <-time.After(t.pollPause()):
			if now.Before(next) && (now.Before(earliest) || !t.diskLow()) {
				continue
			}
		case <-ctx.Done():
			return
		}
		began = time.Now()
		last = t.nextPass(ctx, last)
		earliest, next = began.Add(10*time.Since(began)), began.Add(t.cfg.Every)
	}
}

// pollPause returns a random time to wait before the clock and the disk are checked again.
func (t *Trimmer) pollPause() time.Duration {
	mean := t.cfg.Every / 64
	return mean/2 + time.Duration(t.cfg.Random()%uint64(mean))
}

// diskLow reports whether the disk is so low on space that the node will soon refuse new entries.
func (t *Trimmer) diskLow() bool {
	space := t.cfg.Engine.Status.SpaceHere()
	return space.Free < 2*space.Reserve
}

// nextPass makes the pass that follows the given one. It takes the streams in the order of their ids, so that a file
// which neighbouring streams share is freed all at once.
//
// Usually only the first live member trims a stream, because the others would repeat its work. But that member's
// replica may be damaged, so the others also trim a stream whose first entry has not moved since their last pass. That
// test is not enough, because a client's TRIM moves the first entry too. So each member also trims every stream once in
// checkEvery passes.
func (t *Trimmer) nextPass(ctx context.Context, last pass) pass {
	s, err := t.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return last // a majority may answer the next time
	}
	t.scale.forgetOutdated(s)
	var streams []replication.StreamID
	for d := range s.Held(t.cfg.Self) {
		if d.Retention != (state.Retention{}) {
			streams = append(streams, d.ID)
		}
	}
	this := pass{number: last.number + 1, firsts: make(map[replication.StreamID]replication.EntryID, len(streams))}
	var mu sync.Mutex // guards this.firsts
	timetable.Run(ctx, len(streams), t.cfg.Every*5/6, trimsAtOnce, func(i int) {
		d, _ := s.StreamByID(streams[i])
		known, _ := t.cfg.Engine.Known(d.ID)
		mu.Lock()
		this.firsts[d.ID] = known.First
		mu.Unlock()
		neglected, checked := known.First == last.firsts[d.ID], (this.number+uint64(i))%checkEvery == 0
		if t.isFirstLive(d) || neglected || checked || t.diskLow() {
			t.trimOrLog(ctx, d, withSlack)
		}
	})
	return this
}

// isFirstLive reports whether this node is the first live member of a stream.
func (t *Trimmer) isFirstLive(d state.Desc) bool {
	members := d.Config.Nodes()
	return !slices.ContainsFunc(members[:slices.Index(members, t.cfg.Self)], t.cfg.Alive)
}

// runRelief trims the streams of roles that approach their max_stored_bytes, until ctx ends. It runs as often as
// passes do on a low disk. Ordinary passes are too slow for this, because they spread the streams of all roles over
// minutes.
func (t *Trimmer) runRelief(ctx context.Context) {
	var before map[rights.OID]quota.Excess
	for took := time.Duration(0); ctx.Err() == nil; {
		backoff.Sleep(ctx, max(t.cfg.Every/64, 10*took))
		began, now := time.Now(), t.cfg.Quotas.HalfUsed()
		urgent := maps.Clone(now) // a role whose size is unchanged and below its quota is left to the passes
		maps.DeleteFunc(urgent, func(role rights.OID, e quota.Excess) bool { return e == before[role] && e.Stored < e.Limit })
		t.relieve(ctx, urgent)
		before, took = now, time.Since(began)
	}
}

func (t *Trimmer) relieve(ctx context.Context, roles map[rights.OID]quota.Excess) {
	if len(roles) == 0 {
		return
	}
	for d := range t.cfg.Catalog.Snapshot().Held(t.cfg.Self) {
		if _, urgent := roles[d.Access.Owner]; urgent && d.Retention != (state.Retention{}) && t.isFirstLive(d) {
			t.trimOrLog(ctx, d, withSlack)
		}
	}
}
