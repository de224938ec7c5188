package metrics

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
)

const (
	// Interval is the time between two samples.
	Interval = 5 * time.Second
	// keptSamples is the number of samples that cover one hour.
	keptSamples = int(time.Hour / Interval)

	// askTimeout is how long a node may take to answer samplesCall.
	askTimeout = 800 * time.Millisecond
)

// History keeps this node's latest samples in memory, and fetches the samples of other nodes. Any goroutine may call
// it.
type History struct {
	Node  string // this node's name
	Peers catalog.Peers

	mu      sync.Mutex // guards samples
	samples []Sample   // oldest first; an element never changes, so readers need no copy
}

// Add adds the newest sample.
func (h *History) Add(s Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples[max(0, len(h.samples)+1-keptSamples):], s)
}

func (h *History) own() []Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.samples
}

// samplesCall asks for a node's recent samples.
var samplesCall = rpc.Declare[rpc.None, []Sample]("metrics", rpc.Empty, rpc.JSON)

// Register makes mux answer other nodes that ask for this node's samples.
func (h *History) Register(mux *rpc.Mux) {
	samplesCall.Handle(mux, func(context.Context, rpc.None) ([]Sample, error) { return h.own(), nil })
}

// NodeSamples are the samples of one node, oldest first.
type NodeSamples struct {
	Node    string
	Samples []Sample
	Err     error // why the node has not answered
}

// Of asks the given nodes for their samples, and returns the answers in the order of the nodes. It takes at most a
// second.
func (h *History) Of(ctx context.Context, nodes []state.Node) []NodeSamples {
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	list := make([]NodeSamples, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		answer := &list[i]
		answer.Node = n.Name
		if n.Name == h.Node {
			answer.Samples = h.own()
			continue
		}
		asking.Go(func() { answer.Samples, answer.Err = samplesCall.Call(ctx, h.Peers, n.ID, rpc.None{}) })
	}
	asking.Wait()
	return list
}
