package status

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// restartWaitCall asks a member how much longer it waits for a lease only because it has restarted.
var restartWaitCall = rpc.Declare[replication.StreamID, time.Duration]("engine/restart-wait", rpc.Word, rpc.Word)

// RestartWaits returns the nodes, among the given ones, whose replicas of a stream are waiting out a lease only
// because they have restarted. It also returns the longest remaining wait.
func (in *Inspector) RestartWaits(ctx context.Context, id replication.StreamID, nodes []replication.NodeID) (waiting []replication.NodeID, longest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout()/4)
	defer cancel()
	waits := make([]time.Duration, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			if n == in.cfg.Self {
				waits[i] = in.restartWaitHere(ctx, id)
			} else {
				waits[i], _ = restartWaitCall.Call(ctx, in.cfg.Peers, n, id)
			}
		})
	}
	asking.Wait()
	for i, wait := range waits {
		if wait > 0 {
			waiting, longest = append(waiting, nodes[i]), max(longest, wait)
		}
	}
	return waiting, longest
}

func (in *Inspector) restartWaitHere(_ context.Context, id replication.StreamID) time.Duration {
	return in.cfg.Node.RestartWait(id)
}
