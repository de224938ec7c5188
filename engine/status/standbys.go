package status

import (
	"context"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// standbysCall asks a member for the claims that wait for a stream.
var standbysCall = rpc.Declare[replication.StreamID, []replication.Standby]("engine/standbys", rpc.JSON, rpc.JSON)

// Standbys lists the claims that wait behind a writer that WriterOf has found, in the order of their turns. It
// returns false if the replica that knows those claims does not answer.
func (in *Inspector) Standbys(ctx context.Context, id replication.StreamID, w Writer) ([]replication.Standby, bool) {
	switch w.lineAt {
	case 0:
		return nil, true
	case in.cfg.Self:
		return in.standbysHere(ctx, id), true
	}
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	list, err := standbysCall.Call(ctx, in.cfg.Peers, w.lineAt, id)
	return list, err == nil
}

func (in *Inspector) standbysHere(_ context.Context, id replication.StreamID) []replication.Standby {
	return in.cfg.Node.Standbys(id)
}

// longestLine returns the replica that knows the most waiting claims, or 0 if none knows any. The other replicas may
// have just restarted, or some claim may be unable to reach them.
func longestLine(replicas []Replica) replication.NodeID {
	var longest Replica
	for _, r := range replicas {
		if r.Status.Line.Length > longest.Status.Line.Length {
			longest = r
		}
	}
	return longest.Node
}
