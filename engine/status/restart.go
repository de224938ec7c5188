package status

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// RestartWaits returns those of some nodes whose replicas of a stream wait out a lease only because they have restarted,
// and for how much longer at most.
func (in *Inspector) RestartWaits(ctx context.Context, id replication.StreamID, nodes []replication.NodeID) (waiting []replication.NodeID, longest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout()/4)
	defer cancel()
	waits := make([]time.Duration, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			if n == in.cfg.Self {
				waits[i] = in.cfg.Node.RestartWait(id)
			} else {
				waits[i] = time.Duration(rpc.CallWord(ctx, in.cfg.Peers, n, rpc.RestartWait, rpc.Encode(uint64(id))))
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

func (in *Inspector) serveRestartWait(_ context.Context, request []byte) ([]byte, error) {
	id := replication.StreamID(rpc.Decode[uint64](request)[0])
	return rpc.Encode(uint64(in.cfg.Node.RestartWait(id))), nil
}
