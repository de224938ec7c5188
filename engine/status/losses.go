package status

import (
	"context"
	"sync"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Loss records that a session has lost its claim. The members see only that a lease has expired, and only the claim's
// node knows why. A Loss is sent as JSON, so do not rename its fields.
type Loss struct {
	Stream replication.StreamID
	Term   replication.Term // the last term that the claim has won
	Cause  string
}

// lossesKept is how many losses a node remembers, until it restarts.
const lossesKept = 1000

// losses holds the latest losses of this node's sessions.
type losses struct {
	mu    sync.Mutex // guards what follows
	ring  []Loss
	noted int // how many there have been
}

// NoteLoss remembers a loss on this node.
func (in *Inspector) NoteLoss(loss Loss) {
	l := &in.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ring) < lossesKept {
		l.ring = append(l.ring, loss)
	} else {
		l.ring[l.noted%lossesKept] = loss
	}
	l.noted++
}

// lossesCall asks a node why its sessions have lost their claims of a stream.
var lossesCall = rpc.Declare[replication.StreamID, []Loss]("engine/losses", rpc.JSON, rpc.JSON)

// Losses returns the losses of a stream that a node remembers, in any order; none if the node does not answer.
func (in *Inspector) Losses(ctx context.Context, n replication.NodeID, id replication.StreamID) []Loss {
	if n == in.cfg.Self {
		return in.losses.of(ctx, id)
	}
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	list, _ := lossesCall.Call(ctx, in.cfg.Peers, n, id)
	return list
}

func (l *losses) of(_ context.Context, id replication.StreamID) (list []Loss) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, loss := range l.ring {
		if loss.Stream == id {
			list = append(list, loss)
		}
	}
	return list
}
