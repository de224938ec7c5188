package usage

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
)

const (
	// askTimeout is how long a node may take to answer.
	askTimeout = 3 * time.Second
	// sentStatements limits the statements in an answer.
	sentStatements = 500
)

// Cluster reaches the ledgers of all nodes. It checks no rights. Any goroutine may call it.
type Cluster struct {
	Self  string // this node's name
	Local *Ledger
	Peers catalog.Peers
}

// usageCall asks a node how much each role or statement has used it.
var usageCall = rpc.Declare[request, answer]("usage", rpc.JSON, rpc.JSON)

type request struct {
	Statements bool // return the statements instead of the totals
}

type answer struct {
	Totals     map[rights.OID]Totals `json:",omitempty"`
	Statements []Statement           `json:",omitempty"`
}

// Register makes mux answer other nodes that ask about this node's usage.
func (c *Cluster) Register(mux *rpc.Mux) { usageCall.Handle(mux, rpc.Infallible(c.answer)) }

func (c *Cluster) answer(_ context.Context, req request) answer {
	if !req.Statements {
		return answer{Totals: c.Local.Totals()}
	}
	all := c.Local.Statements()
	return answer{Statements: all[:min(len(all), sentStatements)]}
}

// Totals adds up the totals of the nodes that answer, and names the nodes that do not.
func (c *Cluster) Totals(ctx context.Context, s *state.Snapshot) (sums map[rights.OID]Totals, silent []string) {
	sums = make(map[rights.OID]Totals)
	return sums, c.askAll(ctx, s, request{}, func(_ string, a answer) {
		for role, t := range a.Totals {
			sums[role] = sums[role].plus(t)
		}
	})
}

// Statements returns the most time-consuming statements of each node that answers, and names the nodes that do
// not.
func (c *Cluster) Statements(ctx context.Context, s *state.Snapshot) (byNode map[string][]Statement, silent []string) {
	byNode = make(map[string][]Statement)
	return byNode, c.askAll(ctx, s, request{Statements: true}, func(node string, a answer) { byNode[node] = a.Statements })
}

// askAll asks all nodes at the same time, and then calls use for each answer.
func (c *Cluster) askAll(ctx context.Context, s *state.Snapshot, req request, use func(string, answer)) (silent []string) {
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	nodes := s.Nodes()
	answers, errs := make([]answer, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		switch {
		case n.Name == c.Self:
			answers[i] = c.answer(ctx, req)
		case s.StateOf(n.ID) != state.NodeDropped:
			asking.Go(func() { answers[i], errs[i] = usageCall.Call(ctx, c.Peers, n.ID, req) })
		}
	}
	asking.Wait()
	for i, n := range nodes {
		if errs[i] != nil {
			silent = append(silent, n.Name)
		} else {
			use(n.Name, answers[i])
		}
	}
	return silent
}
