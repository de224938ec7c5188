package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// OnUnknown sets the function that a read calls when members say that they have no replica of its stream. Either the
// stream was dropped, or it has moved and this node has not heard of that yet. refresh must return once Configure has
// been called for all changes so far. It is never called for the system stream, since these changes arrive through
// that stream.
func (e *Engine) OnUnknown(refresh func(context.Context)) { e.refreshConfigs.Store(&refresh) }

// SystemMoved signals that a node has refused a request for the system stream, which holds the catalog, and knows a
// newer configuration of that stream. This node would normally learn the new members by reading the system stream, but
// it cannot read the stream without knowing them. So it has to ask other nodes.
func (e *Engine) SystemMoved() <-chan struct{} { return e.systemMoved }

// noteRefusal signals SystemMoved if a member of the system stream has refused with a newer configuration.
func (e *Engine) noteRefusal(id replication.StreamID, theirs replication.ConfigNumber) {
	if id == replication.SystemStream && theirs > max(e.Moved(id), 1) {
		select {
		case e.systemMoved <- struct{}{}:
		default:
		}
	}
}

// hasMoved reports whether a stream has a newer configuration than the one in which a read has just failed. The
// parameter unknown says that one of the members that were asked had no replica.
func (e *Engine) hasMoved(ctx context.Context, id replication.StreamID, asked replication.ConfigNumber, unknown bool) bool {
	if refresh := e.refreshConfigs.Load(); refresh != nil && unknown && id != replication.SystemStream && e.Moved(id) <= asked {
		(*refresh)(ctx)
	}
	return e.Moved(id) > asked
}
