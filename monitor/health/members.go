package health

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Members says which members of the streams work, by the same rule as the verdict of walle.health. walle.survival
// and /prestop use it, so that neither allows a stop after which walle.health would say "down".
type Members struct {
	survey  *survey
	checker *Checker
}

// Members asks all nodes, as Check does. If this node is waiting for its turn to stop, the request tells the other
// nodes so.
func (c *Checker) Members(ctx context.Context) Members {
	req := request{Replicas: true}
	if i := c.Departure.intent(time.Now()); i == waiting || i == going {
		req.Leaving = c.cfg.Node
	}
	return Members{c.surveyReplicas(ctx, req), c}
}

// Snapshot returns the catalog whose nodes were asked.
func (m Members) Snapshot() *state.Snapshot { return m.survey.snapshot }

// Responds reports whether a node has answered, is not stopping, and has synced its disk. That is enough for reads,
// claims and trims.
func (m Members) Responds(id replication.NodeID) bool {
	n := m.survey.byID[id]
	return n != nil && n.absence == "" && !n.report.Unsynced && n.report.Intent != stopping
}

// IsSlow reports whether a node is connected, but has not answered or synced in time. It may work again in a moment.
func (m Members) IsSlow(id replication.NodeID) bool {
	n := m.survey.byID[id]
	return n != nil && (n.absence == NodeHung && m.checker.cfg.Alive(id) || n.report.Unsynced && n.report.disk() != DiskHung)
}

// Leaves reports whether a node wants to stop, or has just taken its turn to stop.
func (m Members) Leaves(id replication.NodeID) bool { return m.intent(id) >= waiting }

// Goes reports whether a node may stop at any moment.
func (m Members) Goes(id replication.NodeID) bool { return m.intent(id) >= going }

func (m Members) intent(id replication.NodeID) intent {
	if n := m.survey.byID[id]; n != nil {
		return m.checker.Departure.intentOf(n, m.survey.at)
	}
	return staying
}

// Works reports whether a node responds, and its replica of a stream can acknowledge an append.
func (m Members) Works(id replication.NodeID, stream replication.StreamID) bool {
	return m.Responds(id) && m.survey.accepts(id, stream)
}

// Kernel identifies the running kernel of a node's machine. It returns "" if the node has not reported its kernel.
func (m Members) Kernel(id replication.NodeID) string {
	if n := m.survey.byID[id]; n != nil {
		return n.report.Kernel
	}
	return ""
}
