package commit

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
)

// roomTimeout is how long checkRoom waits for slow members, if the result depends on their answers.
const roomTimeout = 2 * time.Second

// checkRoom returns an error unless a majority of the stream's members report that they have space for new entries.
func (n Node) checkRoom(ctx context.Context, d *state.Desc) error {
	spaces := n.Engine.Status.Spaces(ctx, d.Config.Nodes())
	some := func(is func(status.NodeSpace) bool) func(replication.NodeID) bool {
		return func(member replication.NodeID) bool {
			return slices.ContainsFunc(spaces, func(s status.NodeSpace) bool { return s.Node == member && is(s) })
		}
	}
	hasRoom := some(func(s status.NodeSpace) bool { return s.Known && !s.Full() })
	mayHaveRoom := some(func(s status.NodeSpace) bool { return !s.Full() })
	if !d.Config.Majority(hasRoom) && d.Config.Majority(mayHaveRoom) { // a busy member may only be slow
		patient, cancel := n.Engine.Patience.WithTimeout(ctx, roomTimeout)
		defer cancel()
		spaces = n.Engine.Status.AwaitSpaces(patient, d.Config.Nodes())
	}
	switch {
	case d.Config.Majority(hasRoom):
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case slices.ContainsFunc(spaces, status.NodeSpace.Full):
		return &engine.Error{Op: "append", Kind: engine.KindDiskFull, Stream: d.ID, Name: d.Name}
	}
	return &engine.Error{Op: "append", Kind: engine.KindNoQuorum, Stream: d.ID, Name: d.Name,
		Detail: "A majority of the stream's members does not answer.", Hint: "Nothing was changed. Look at walle.nodes, and try again."}
}
