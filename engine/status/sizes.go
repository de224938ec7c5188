package status

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// sizesCall asks how many bytes some replicas take on a node's disk. The answer has a size for each stream.
var sizesCall = rpc.Declare[[]replication.StreamID, []uint64]("engine/sizes", codeStreams, rpc.List(rpc.Word[uint64]))

// Sizes asks a node how many bytes its replicas of the given streams take on its disk: see DiskUsage. The size is 0
// for a replica that the node does not have. Another node can be asked about rpc.MaxStreams streams at a time, from
// catalog version Placement on.
func (in *Inspector) Sizes(ctx context.Context, member replication.NodeID, ids []replication.StreamID) ([]uint64, error) {
	if member == in.cfg.Self {
		return in.sizesHere(ctx, ids), nil
	}
	ctx, cancel := progress.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	sizes, err := sizesCall.Call(ctx, in.cfg.Peers, member, ids)
	if err == nil && len(sizes) != len(ids) {
		return nil, fmt.Errorf("node %v answered with %d sizes for %d streams", member, len(sizes), len(ids))
	}
	return sizes, err
}

// sizesHere returns the sizes of this node's replicas, including former replicas and those that are being restored. A
// replica that cannot be read counts as empty.
func (in *Inspector) sizesHere(ctx context.Context, ids []replication.StreamID) []uint64 {
	sizes := make([]uint64, len(ids))
	storage, ok := in.cfg.Storage.(Sized)
	for i, id := range ids {
		if !ok || ctx.Err() != nil {
			break
		}
		sizes[i], _ = storage.DiskUsage(id)
	}
	return sizes
}
