package cluster

import (
	"fmt"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
)

// DescribeShortage says which node lacks how much space for a copy. Keep the words "of free space": walle node drain
// looks for them.
func DescribeShortage(snapshot *state.Snapshot, short state.Shortage) string {
	return fmt.Sprintf("Node %s lacks %s of free space for the copy.", NodeName(snapshot, short.Node), size.Text(short.Bytes))
}

// HintShortage says how to provide the space that d is waiting for. It never suggests deleting entries.
func HintShortage(snapshot *state.Snapshot, d state.Desc) string {
	stated := d.PendingMove.Members != nil
	hint := "Enlarge its disk, or add a node beside it."
	if stated && d.Pinned {
		hint = "Enlarge its disk."
	}
	if stated && !d.Restoring {
		return fmt.Sprintf("%s To give up the change: ALTER %s %s CANCEL.", hint, strings.ToUpper(Noun(d)), quote.Name(d.Name))
	}
	for _, n := range d.Config.Nodes() {
		if snapshot.StateOf(n) == state.NodeDraining {
			return fmt.Sprintf("%s To give up the drain: ALTER NODE %s CANCEL.", hint, quote.Name(NodeName(snapshot, n)))
		}
	}
	return hint
}
