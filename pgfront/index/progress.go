package index

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// askTimeout is how long a member may take to report its progress.
const askTimeout = 2 * time.Second

// Report is the progress of indexes on one node.
type Report map[state.IndexID]keys.Progress

// progressCall asks a node how far it has built the indexes of some streams.
var progressCall = rpc.Declare[[]replication.StreamID, Report]("index/progress", rpc.JSON, rpc.JSON)

// Register makes mux answer the calls of other nodes.
func (r *Registry) Register(mux *rpc.Mux) {
	progressCall.Handle(mux, rpc.Infallible(r.report))
	keyProgressCall.Handle(mux, rpc.Infallible(r.keyProgress))
}

func (r *Registry) report(_ context.Context, streams []replication.StreamID) Report {
	report, now := Report{}, r.cfg.Catalog.Snapshot()
	for _, id := range streams {
		d, _ := now.StreamByID(id)
		for _, x := range r.Of(&d) {
			if x.Invalid == nil && r.cfg.Keys != nil {
				report[state.IndexID(x.ID)] = r.cfg.Keys.Progress(id, segment.Fingerprint(x.Fingerprint))
			}
		}
	}
	return report
}

// Reports asks the members of the given streams how far they have built their indexes. The report of a node that does
// not answer is nil.
func (r *Registry) Reports(ctx context.Context, streams []state.Desc) map[replication.NodeID]Report {
	asked := make(map[replication.NodeID][]replication.StreamID)
	for _, d := range streams {
		for _, member := range d.Config.Nodes() {
			asked[member] = append(asked[member], d.ID)
		}
	}
	reports := make(map[replication.NodeID]Report)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for member, ids := range asked {
		asking.Go(func() {
			report, _ := r.ask(ctx, member, ids) // nil after an error
			mu.Lock()
			defer mu.Unlock()
			reports[member] = report
		})
	}
	asking.Wait()
	return reports
}

// ask returns the report of one node, which may be this one.
func (r *Registry) ask(ctx context.Context, node replication.NodeID, streams []replication.StreamID) (Report, error) {
	if r.isSelf(node) {
		return r.report(ctx, streams), nil
	}
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	return progressCall.Call(ctx, r.cfg.Peers, node, streams)
}

func (r *Registry) isSelf(node replication.NodeID) bool {
	self, _ := r.cfg.Catalog.Snapshot().Node(r.cfg.Node)
	return node == self.ID
}
