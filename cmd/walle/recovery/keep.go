package recovery

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/server"
)

// The recovered catalog may be old, and a node that has joined since may have the only copy of a stream. So the
// operator names the other remaining nodes with --keep.

// keepFlag returns the value of --keep for this node. The value includes the number of the last recovery that this
// node's catalog has applied.
func (r *recovery) keepFlag() string {
	identity := fmt.Sprintf("%016x", uint64(r.self.ID))
	if followed := r.catalog.System().Recovered; followed > 0 {
		identity += fmt.Sprintf(".%d", followed)
	}
	self, _ := r.catalog.NodeByID(r.self.ID)
	return fmt.Sprintf("%s=%s@%s", r.self.Name, identity, cmp.Or(self.PeerAddr, "HOST:PORT"))
}

var keepValue = regexp.MustCompile(`^([^=]+)=([0-9a-f]{16})(?:\.([0-9]{1,10}))?@(.+)$`)

// keptNode is a value of --keep.
type keptNode struct {
	state.Node
	followed replication.ConfigNumber // the last recovery that it has followed
	text     string
}

func parseKeep(values []string) (kept []keptNode, err error) {
	for _, value := range values {
		parts := keepValue.FindStringSubmatch(value)
		if parts == nil || server.CheckAddr(parts[4]) != nil {
			return nil, fmt.Errorf("--keep %s: give NAME=IDENTITY@HOST:PORT, as walle recover prints it on that node, with the node's --peer address", value)
		}
		id, _ := strconv.ParseUint(parts[2], 16, 64)       // 16 hexadecimal digits
		followed, _ := strconv.ParseUint(parts[3], 10, 64) // 0 if it is missing
		n := state.Node{ID: replication.NodeID(id), Name: parts[1], PeerAddr: parts[4]}
		kept = append(kept, keptNode{n, replication.ConfigNumber(followed), value})
	}
	return kept, nil
}
