package status

import (
	"context"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Sizes asks a node how many bytes its replicas of some streams take on its disk: 0 for one that it
// does not have. See DiskUsage. Another node can be asked about rpc.MaxStreams at a time, from
// catalog version Placement on.
func (in *Inspector) Sizes(ctx context.Context, member replication.NodeID, ids []replication.StreamID) ([]uint64, error) {
	if member == in.cfg.Self {
		return in.sizesHere(ctx, ids), nil
	}
	ctx, cancel := progress.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	return rpc.CallWords(ctx, in.cfg.Peers, member, rpc.Sizes, rpc.Encode(ids...), len(ids))
}

// serveSizes answers rpc.Sizes.
func (in *Inspector) serveSizes(ctx context.Context, request []byte) ([]byte, error) {
	return rpc.Encode(in.sizesHere(ctx, rpc.Decode[replication.StreamID](request))...), nil
}

// sizesHere returns the sizes of this node's replicas, also of former ones and of those that are being restored. One
// that cannot be read counts as empty.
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
