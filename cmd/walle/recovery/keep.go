package recovery

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/server"
)

// The catalog that is recovered may be old. What it has missed must not cost entries: a node that has joined since
// may have the only copies, and a retention may have been raised.

// keepFlag returns the value of --keep for this node. It includes the last recovery that the node has followed.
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

// outdated returns those of kept that have missed a recovery that this node has followed.
func (r *recovery) outdated(kept []keptNode) (ids []replication.NodeID) {
	for _, n := range kept {
		if n.followed < r.catalog.System().Recovered {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// findJoined returns those of kept that the catalog does not know.
func (r *recovery) findJoined(kept []keptNode, lost []replication.NodeID) (joined []state.Node, err error) {
	for _, n := range kept {
		namesake, taken := r.catalog.Node(n.Name)
		switch {
		case slices.Contains(lost, n.ID) || r.catalog.HasLeft(n.ID):
			return nil, fmt.Errorf("--keep %s: that node is named in --lost, or was dropped", n.text)
		case n.followed > r.catalog.System().Recovered:
			return nil, fmt.Errorf("node %s has followed a recovery that node %s has missed. "+
				"Run the command on a node that has followed it, with the --keep of this one", n.Name, r.self.Name)
		case taken && namesake.ID == n.ID:
		case taken && !slices.Contains(lost, namesake.ID):
			return nil, fmt.Errorf("--keep %s: this catalog has an earlier node %s. Add it to --lost", n.text, n.Name)
		default:
			joined = append(joined, n.Node)
		}
	}
	return joined, nil
}

// tellRetention prints the statements that restore the retention of streams, which the recovery turns off.
func (r *recovery) tellRetention() {
	heading := "\nRetention is turned off, because it may have been raised since. These are the limits in this catalog.\n" +
		"Check that each is still right before you set it again: one that is too low deletes entries at once.\n\n"
	for d := range r.catalog.Streams() {
		if age := d.Retention.Age; age > 0 {
			fmt.Fprintf(r.out, "%s  ALTER STREAM %s SET (retention = '%dms');\n", heading, quote.Delimited(d.Name), age.Milliseconds())
			heading = ""
		}
		if bytes := d.Retention.Bytes; bytes > 0 {
			fmt.Fprintf(r.out, "%s  ALTER STREAM %s SET (retention_bytes = %d);\n", heading, quote.Delimited(d.Name), bytes)
			heading = ""
		}
	}
}

// tellConsumers says that consumers need attention, if the catalog has any.
func (r *recovery) tellConsumers() {
	for d := range r.catalog.Consumers() {
		if d.Consumer.Plugin == "" {
			fmt.Fprint(r.out, "\nConsumers cannot be claimed until you confirm their positions, because a RESTART may be missing.\n"+
				"Check each in walle.consumers, and run ALTER CONSUMER … RESTART FROM the next entry that it is to read.\n")
			return
		}
	}
}
