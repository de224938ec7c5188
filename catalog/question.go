package catalog

import (
	"context"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// question is a call that nodes answer with yes or no. A node that does not answer in time counts as saying no.
type question[Request any] struct {
	method  rpc.Method[Request, bool]
	request Request
	here    func(context.Context, Request) bool // answers for this node
}

// quorum reports whether a set of nodes is large enough, as replication.Configuration.Majority does. The set is given
// by a function that reports whether a node belongs to it.
type quorum func(includes func(replication.NodeID) bool) bool

// ask asks the given nodes concurrently, and reports whether enough of them say yes. It returns as soon as that is
// decided.
func (q question[Request]) ask(ctx context.Context, cfg *Config, nodes []replication.NodeID, enough quorum) bool {
	ctx, cancel := context.WithTimeout(ctx, cfg.Engine.Patience.For(callTimeout))
	defer cancel()
	type answer struct {
		node replication.NodeID
		yes  bool
	}
	answers := make(chan answer, len(nodes))
	agreed, mayAgree := make(map[replication.NodeID]bool), make(map[replication.NodeID]bool)
	for _, n := range nodes {
		mayAgree[n] = true
		go func() { answers <- answer{n, q.askNode(ctx, cfg, n)} }()
	}
	for !enough(func(n replication.NodeID) bool { return agreed[n] }) {
		if !enough(func(n replication.NodeID) bool { return mayAgree[n] }) {
			return false
		}
		a := <-answers
		agreed[a.node], mayAgree[a.node] = a.yes, a.yes
	}
	return true
}

func (q question[Request]) askNode(ctx context.Context, cfg *Config, n replication.NodeID) bool {
	if n == cfg.Self.ID {
		return q.here(ctx, q.request)
	}
	yes, _ := q.method.Call(ctx, cfg.Peers, n, q.request)
	return yes
}
