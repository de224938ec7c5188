package health

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/replication"
)

// A survey cannot wait for an overloaded node. It must not call the node hung either, because the operator would
// kill a node that works. So a node that has missed a survey is asked again in the background, with a longer
// timeout. As long as those answers keep coming and say that the node is overloaded, they stand in for the reports
// that it misses. A frozen node gives no such answers.

// lateTimeout is how long an answer in the background may take, and also how long that answer stands in for missed
// reports.
const lateTimeout = 8 * time.Second

// lateNodes has the last reports of overloaded nodes. Any goroutine may call it.
type lateNodes struct {
	missed  chan replication.NodeID // the nodes to ask again; if the channel is full, the next survey tries again
	asking  sync.Map                // the set of the NodeIDs that are being asked
	reports sync.Map                // NodeID → datedReport
}

type datedReport struct {
	report
	received time.Time
}

// note is called with each report that has just arrived.
func (l *lateNodes) note(n replication.NodeID, r report) {
	if r.Overload == nil {
		l.reports.Delete(n)
		return
	}
	r.Replicas, r.Gaps = nil, nil
	l.reports.Store(n, datedReport{r, time.Now()})
}

// maybeStandIn returns the report that stands in for one that a node has not given in time.
func (l *lateNodes) maybeStandIn(n replication.NodeID) (r report, ok bool) {
	select {
	case l.missed <- n:
	default:
	}
	if last, ok := l.reports.Load(n); ok && time.Since(last.(datedReport).received) < lateTimeout {
		return last.(datedReport).report, true
	}
	return report{}, false
}

// run asks the nodes that have missed a survey, one question at a time for each, until ctx ends.
func (l *lateNodes) run(ctx context.Context, peers catalog.Peers) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case n := <-l.missed:
			if _, asked := l.asking.LoadOrStore(n, true); !asked {
				running.Go(func() { l.ask(ctx, peers, n) })
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l *lateNodes) ask(ctx context.Context, peers catalog.Peers, n replication.NodeID) {
	defer l.asking.Delete(n)
	ctx, cancel := context.WithTimeout(ctx, lateTimeout)
	defer cancel()
	if r, err := healthCall.Call(ctx, peers, n, request{Chores: true}); err == nil {
		l.note(n, r)
	}
}
