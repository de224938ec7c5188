package campaign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// NoSpace is the text of the violation that a run reports if the guarantee of DemandSpace is broken.
const NoSpace = "refused for lack of space, although no fault has filled a disk"

// DemandSpace makes it a violation if any client is refused for lack of space, unless a fault has filled a disk. The
// caller guarantees that the clients' own entries fit, so only a move of replicas can have used up the space. Call it
// in Prepare.
func (r *Run) DemandSpace() { r.demandsSpace = true }

func (r *Run) checkSpace(what string, err error) {
	const diskFull = "53100"
	filled := func(n *rig.Node) bool { return n.Disk.WasFilled() }
	if r.demandsSpace && rig.Code(err) == diskFull && !slices.ContainsFunc(r.Cluster.Nodes, filled) {
		r.Fail("%s is %s: %v\n%s", what, NoSpace, err, r.Fills())
	}
}

// Fills says how full each disk is.
func (r *Run) Fills() string {
	var fills []string
	for _, n := range r.Cluster.Nodes {
		if percent, err := n.Disk.PercentUsed(); err == nil {
			fills = append(fills, fmt.Sprintf("%s %d %%", n, percent))
		}
	}
	return "disks: " + strings.Join(fills, ", ")
}
