package health

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/replication/grpcnet"
)

func (n *nodeState) String() string { return quote.Line(n.Name) }

// nodeFault reports a node that does not answer, or whose disk fails. The node's missing copies are a consequence of
// that fault, so the same finding covers them.
func (d *diagnosis) nodeFault(n *nodeState) {
	f := Finding{Status: Degraded, Problem: n.fault(), Node: n.Name}
	switch {
	case f.Problem == "", d.snapshot.Drained(n.ID):
		return
	case n.absence != "":
		f.Reason, f.NextStep = n.describeAbsence()
	default:
		f.Reason, f.NextStep = n.describeDisk(d.viewer)
	}
	if g := d.copies.lacking[n.ID]; g != nil {
		state := "that are behind"
		if n.absence != "" {
			state = "out of reach"
		}
		f = f.about(g)
		f.Reason += fmt.Sprintf(" Copies %s: %v.", state, g)
	}
	d.add(f)
}

func (n *nodeState) describeAbsence() (reason, step string) {
	const checkAddress = "Check that its --advertise leads to it from the other nodes. A name may be stale for a while."
	wrong, misled := errors.AsType[*grpcnet.WrongNodeError](n.failure)
	switch {
	case n.absence == NodeStarting:
		return fmt.Sprintf("Node %v is starting.", n), "Wait a moment. If it does not finish, read its log."
	case n.absence == LinkDown && misled:
		return fmt.Sprintf("Node %v is connected, but cannot be called: %s.", n, whoAnswers(wrong)), checkAddress
	case n.absence == LinkDown:
		return fmt.Sprintf("Node %v is connected, but cannot be called at %s: %s.",
			n, quote.Line(n.PeerAddr), quote.Line(n.failure.Error())), checkAddress
	case misled:
		return fmt.Sprintf("Node %v is down or has moved: %s.", n, whoAnswers(wrong)),
			fmt.Sprintf("Start %v if it has stopped. %s", n, checkAddress)
	case n.absence == NodeDown:
		return fmt.Sprintf("Node %v is down: no process accepts connections at %s.", n, quote.Line(n.PeerAddr)),
			fmt.Sprintf("Start %v; its log says why it stopped. If its data is lost, replace it: see "+
				"docs/operations/nodes.md.", n)
	}
	return fmt.Sprintf("Node %v hangs: it neither answers nor refuses connections, so it is frozen or cut off, or its "+
			"machine or container is off.", n),
		fmt.Sprintf("Check the machine of %v, its network and its log. If the process is frozen, kill it and start it "+
			"again.", n)
}

func whoAnswers(wrong *grpcnet.WrongNodeError) string {
	who := "another node"
	if wrong.Foreign {
		who = "a node of another cluster"
	}
	return fmt.Sprintf("%s, %s, answers at %s", who, quote.Line(wrong.Name), quote.Line(wrong.Addr))
}

func (n *nodeState) describeDisk(viewer Viewer) (reason, step string) {
	syncs, space := n.report.Syncs, n.report.Space
	switch n.report.disk() {
	case DiskHung:
		return fmt.Sprintf("The disk of node %v hangs: a write has been waiting for %v.", n, syncs.Oldest.Round(time.Second)),
			fmt.Sprintf("Check the disk of %v (dmesg, iostat, the volume's status). If it does not recover, restart "+
				"the machine or replace the node.", n)
	case DiskFull:
		reason = fmt.Sprintf("The disk of node %v is full, so it takes no new entries", n)
		if viewer.Monitors {
			reason += fmt.Sprintf(": %s are free, and --min-free is %s", size.Text(space.Free), size.Text(space.Reserve))
		}
		return reason + ".", freeSpace(n)
	}
	symptom := fmt.Sprintf("a sync takes %v", syncs.Recent.Round(time.Millisecond))
	if syncs.Recent < slowSync {
		symptom = fmt.Sprintf("a write has been waiting for %v", syncs.Oldest.Round(100*time.Millisecond))
	}
	return fmt.Sprintf("The disk of node %v is slow: %s.", n, symptom),
		fmt.Sprintf("Check the disk of %v for other load, throttling and errors (iostat -x, dmesg).", n)
}

func freeSpace(n *nodeState) string {
	return fmt.Sprintf("Free space on %v: enlarge the disk, delete other files, or TRIM or DROP streams (with their archived entries). "+
		"Do not trim a database's log, such as a stream of Replicate. No restart is needed.", n)
}

// links reports the nodes that have answered the survey, but are not connected to n, which has also answered. Each pair
// of nodes is reported once.
func (d *diagnosis) links(n *nodeState) {
	var names []string
	for _, id := range n.report.Unconnected {
		if other := d.byID[id]; other != nil && other.Name > n.Name && slices.Contains(other.report.Unconnected, n.ID) {
			names = append(names, other.String())
		}
	}
	if names != nil {
		d.add(Finding{Status: Degraded, Problem: LinkDown, Node: n.Name,
			Reason:   fmt.Sprintf("Node %v is running, but has no connection to %s.", n, list(names)),
			NextStep: "Check the network and the firewall between them. Their logs say why connecting fails."})
	}
}

// nodeCopies reports the replicas of a node that are damaged, or behind although the node works.
func (d *diagnosis) nodeCopies(n *nodeState) {
	f := Finding{Status: Degraded, Node: n.Name}
	if g := d.copies.damaged[n.ID]; g != nil {
		f.Problem, f.NextStep = Damage, "Move the damaged replicas, and check the disk: see docs/operations/damage.md."
		f.Reason = fmt.Sprintf("Node %v has a damaged copy of %v.", n, g)
		d.add(f.about(g))
	}
	switch g := d.copies.lacking[n.ID]; {
	case g != nil && len(n.report.Blocked) > 0:
		first := slices.Min(slices.Collect(maps.Keys(n.report.Blocked)))
		f.Problem = MissingCopies
		f.Reason = fmt.Sprintf("Node %v is missing a copy of %v. It has to save an earlier one as a void copy first.%s",
			n, g, d.cause(n.report.Blocked[first]))
		f.NextStep = fmt.Sprintf("Give %v the disk space for that copy. If the copy is damaged, rescue its other entries "+
			"and discard it: see docs/operations/copies.md.", n)
		d.add(f.about(g))
	case n.fault() != "":
	case g != nil:
		f.Problem, f.Reason = MissingCopies, fmt.Sprintf("Node %v is missing a complete copy of %v", n, g)
		if g.entries > 0 {
			f.Reason += ": it lacks " + plural.Count(g.entries, "entry", "entries")
		}
		f.Reason += "."
		f.NextStep = fmt.Sprintf("Wait with walle status --wait while %v catches up, and stop no other node.", n)
		if len(n.report.Stalls[RepairStalled]) > 0 {
			f.NextStep = toUnstallRepair
		}
		d.add(f.about(g))
	case !n.report.CaughtUp:
		f.Problem, f.Reason = NodeStarting, fmt.Sprintf("Node %v has started, and has not read the catalog yet.", n)
		f.NextStep = "Wait a moment. It needs a majority of the nodes for that."
		d.add(f)
	}
}

// certificateWarning is how long before its expiry a certificate is reported.
const certificateWarning = 30 * 24 * time.Hour

// nodeUpkeep reports the problems of a node that need attention, but that do not affect the node's copies yet.
func (d *diagnosis) nodeUpkeep(n *nodeState) {
	add := func(status Status, problem Problem, step, format string, args ...any) {
		d.add(Finding{Status: status, Problem: problem, Node: n.Name, Reason: fmt.Sprintf(format, args...), NextStep: step})
	}
	r := &n.report
	if r.Intent == stopping && !d.snapshot.Drained(n.ID) {
		add(Degraded, NodeStopping, "Stop no other node until it is back.", "Node %v is stopping.", n)
	}
	if r.ClockAhead != 0 && r.ClockJump.By == 0 {
		add(Degraded, ClockWrong, "Check NTP on that machine.",
			"The clock of node %v is %v off. The node uses the majority's time instead.", n, r.ClockAhead.Abs())
	}
	renew := fmt.Sprintf("Renew it with walle cert node %s --renew. The node reloads it without a restart.", quote.Word(n.Name))
	switch left := r.CertificateLeft; {
	case left != nil && *left <= 0:
		add(Degraded, CertificateExpired, renew, "The certificate of node %v has expired.", n)
	case left != nil && *left < certificateWarning:
		add(Well, CertificateExpires, renew, "The certificate of node %v expires within %s.",
			n, plural.Count(int(*left/(24*time.Hour))+1, "day", "days"))
	}
	if isFilling(r.Space) && r.disk() != DiskFull {
		add(Well, DiskFilling, freeSpace(n), "The disk of node %v is filling up: less than twice --min-free is left.", n)
	}
	d.nodeDamage(n)
	if d.viewer.Monitors && r.Sessions > r.SessionsLimit/10*9 {
		add(Well, SessionsNearLimit, "Close unused sessions, use a pool, or raise --max-connections.",
			"Node %v has %d sessions, and takes at most %d.", n, r.Sessions, r.SessionsLimit)
	}
	if r.TestNode {
		add(Well, TestNode, "Unless it serves only tests, restart it without --for-tests and WALLE_FOR_TESTS.",
			"Node %v runs with --for-tests: grants create missing roles, and new streams may not get the placement that they state.", n)
	}
	if r.AcceptsInsecure {
		add(Well, AcceptsInsecure, "Once all nodes and clients use TLS, restart it without --accept-insecure.",
			"Node %v runs with --accept-insecure: it admits clients and nodes without TLS.", n)
	}
	if r.AdmitsLocalWalle {
		add(Well, AdmitsLocalWalle, "Once you can log in as walle again, restart the node without --admit-local-walle.",
			"Node %v runs with --admit-local-walle: any client on its machine can log in as walle.", n)
	}
	if r.FoundsAlone && len(d.byID) > 1 {
		add(Well, FoundsAlone, "Restart it with --join and the addresses of the other nodes, in place of --cluster.",
			"If node %v loses its disk, its flags let it found a second cluster, which would issue the same entry ids again.", n)
	}
	if d.snapshot.StateOf(n.ID) == state.NodeDraining {
		state := "is being drained"
		if d.snapshot.Drained(n.ID) {
			state = "is drained"
		}
		const step = "Afterwards run walle node drop %[1]s, or walle node cancel %[1]s to use it again."
		add(Well, NodeDraining, fmt.Sprintf(step, quote.Word(n.Name)), "Node %v %s.", n, state)
	}
}
