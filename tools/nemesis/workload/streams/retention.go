package streams

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// Retention is a workload with three streams. The entries of the first outlast the run, those of the second expire,
// and those of the third are held by a consumer.
type Retention struct {
	run     run
	streams []*aging
}

// An aging stream has a retention, and no client trims it. One attendant appends to it, and another watches where it
// begins.
type aging struct {
	*history.Retention
	holder  string       // its consumer with hold, if it has one
	present sync.Mutex   // locked by the holder's reader while it reads and acknowledges, and by a fault that keeps it away
	owed    atomic.Int64 // bytes that a fault wants appended at full speed
}

func (a *aging) option() string { return fmt.Sprintf("retention = '%dms'", a.Age.Milliseconds()) }

// agingLimit makes a stream evict its entries to the archive before its retention trims them.
const agingLimit = "local_retention = '500ms'"

// Prepare creates the streams, and adds the fault backlog if disks can be filled.
func (w *Retention) Prepare(ctx context.Context, r *campaign.Run) error {
	held := &aging{Retention: &history.Retention{Name: "held", Age: time.Second, Held: true}, holder: "holder"}
	w.run, w.streams = run{r}, []*aging{
		{Retention: &history.Retention{Name: "lasting", Age: 30 * 24 * time.Hour}},
		{Retention: &history.Retention{Name: "recent", Age: 3 * time.Second}},
		held,
	}
	for _, a := range w.streams {
		r.Watch(a)
		err := r.AddStream(ctx, campaign.Stream{Name: a.Name, Replicas: 3, Local: agingLimit},
			fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (%s, %s)", a.Name, leaseOption, a.option()))
		if err != nil {
			return err
		}
	}
	if r.Cluster.Medium() >= rig.MemoryDisk {
		r.AddFaults(campaign.Fault{Name: "backlog", Lane: campaign.Operations, Strike: held.backlog})
	}
	return r.Operator(ctx).Execute(
		fmt.Sprintf("CREATE CONSUMER IF NOT EXISTS %s ON %s WITH (%s, hold = true)", held.holder, held.Name, leaseOption))
}

// Work runs the attendants.
func (w *Retention) Work(ctx context.Context) {
	var working sync.WaitGroup
	for _, a := range w.streams {
		roles := []func(*attendant, context.Context, *pgx.Conn) error{(*attendant).feed, (*attendant).watch}
		if a.Held {
			roles = append(roles, (*attendant).consume)
		}
		for i, role := range roles {
			c := &attendant{run: w.run, stream: a, rand: w.run.Rand(fmt.Sprint(a.Name, i))}
			working.Go(func() { c.live(ctx, role) })
		}
	}
	working.Wait()
}

// Recover waits until each stream has taken a new entry, and until its earlier entries are trimmed, if they can
// expire.
func (w *Retention) Recover(ctx context.Context) error {
	before := make([]int64, len(w.streams))
	for i, a := range w.streams {
		_, before[i] = a.Bounds()
	}
	return rig.Retry(ctx, campaign.RecoveryLimit, func(context.Context) error {
		for i, a := range w.streams {
			if first, last := a.Bounds(); last <= before[i] || (first <= before[i] && a.Age < campaign.RecoveryLimit) {
				return fmt.Errorf("%s had %d entries after the last fault, and has %d to %d", a.Name, before[i], first, last)
			}
		}
		return nil
	})
}

// Judge reads, from every node, the stream whose entries cannot have expired.
func (w *Retention) Judge(ctx context.Context) error {
	a := w.streams[0]
	_, last := a.Bounds()
	whole := func(ctx context.Context, conn *pgx.Conn) error {
		next, err := a.read(ctx, conn, 1, last)
		if rig.Code(err) == "22023" || (err == nil && next <= last) {
			return fmt.Errorf("%w: it has %d of %d entries: %v", rig.ErrWrong, next-1, last, err)
		}
		return err
	}
	return w.run.Operator(ctx).Everywhere("read "+a.Name, rig.Exec("SET read_consistency = 'linearizable'"), whole)
}
