package health

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Members says which members of the streams work, by the rule behind the verdict. walle.survival and /prestop use it, so
// that neither allows a stop after which walle.health says "down".
type Members struct{ survey *survey }

// Members asks all nodes, as Check does.
func (c *Checker) Members(ctx context.Context) Members { return Members{c.surveyReplicas(ctx)} }

// Snapshot returns the catalog whose nodes were asked.
func (m Members) Snapshot() *state.Snapshot { return m.survey.snapshot }

// Responds reports whether a node has answered, and its disk has synced. That is enough for reads, claims and trims.
func (m Members) Responds(id replication.NodeID) bool {
	n := m.survey.byID[id]
	return n != nil && n.absence == "" && !n.report.Unsynced
}

// Works reports whether a node responds, and its replica of a stream can acknowledge an append.
func (m Members) Works(id replication.NodeID, stream replication.StreamID) bool {
	return m.Responds(id) && m.survey.accepts(id, stream)
}

// Kernel identifies the running kernel of a node's machine; "" if the node has not told.
func (m Members) Kernel(id replication.NodeID) string {
	if n := m.survey.byID[id]; n != nil {
		return n.report.Kernel
	}
	return ""
}
