package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
)

// nodeLoad reports a node that has more work than processors. As long as the node answers in time, the finding is only
// a note, because appends do not wait for a turn as other statements do.
func (d *diagnosis) nodeLoad(n *nodeState) {
	o := n.report.Overload
	if o == nil {
		return
	}
	f := Finding{Problem: NodeOverloaded, Node: n.Name}
	symptom := "long statements wait for a processor"
	if o.Delay >= longDelay {
		symptom = fmt.Sprintf("its work waits %v for a processor", o.Delay.Round(10*time.Millisecond))
	} else if d.viewer.Monitors {
		symptom = fmt.Sprint(o.Waiting, " ", symptom)
	}
	if n.late {
		f.Status, symptom = Degraded, "it answers late, and "+symptom
	}
	f.Reason = fmt.Sprintf("Node %v is overloaded: %s.", n, symptom)
	f.NextStep = fmt.Sprintf("Do not restart %v. Check its machine for other processes, swapping and a limit on its processors, "+
		"and its clients for a storm of logins.", n)
	if role, ok := d.snapshot.Rights().ByOID(o.Role); ok {
		if d.viewer.Monitors {
			f.Reason += fmt.Sprintf(" Role \"%s\" causes the most load.", quote.Line(role.Name))
		}
		f.NextStep = fmt.Sprintf("Do not restart %v. Find the statements in walle.cluster_sessions, and cancel them or run "+
			"them on another node: see docs/operations/resources.md#find-out-who-loads-the-cluster.", n)
	}
	d.add(f)
}

// slowNodes adds a note if round trips between nodes are long. The cluster then still works, but short leases do not.
func (d *diagnosis) slowNodes() {
	if trip := d.pace.Trips(1); trip > 0 {
		d.add(Finding{Problem: NodesSlow,
			Reason:   fmt.Sprintf("The nodes are slow: a round trip to a majority of them takes %v.", trip.Round(10*time.Millisecond)),
			NextStep: "Do not restart them. Check their network and processors, and the leases: see docs/operations/leaders.md."})
	}
}

// namedRoles limits the roles that a finding names.
const namedRoles = 5

// quotas reports the roles that have reached their max_stored_bytes. That is only a note, because the cluster is
// doing what it was told.
func (d *diagnosis) quotas() {
	if len(d.reached) == 0 || !d.viewer.Monitors {
		return
	}
	var names []string
	for _, excess := range d.reached {
		names = append(names, `"`+quote.Line(excess.Role)+`"`)
	}
	slices.Sort(names)
	if more := len(names) - namedRoles; more > 0 {
		names = append(names[:namedRoles], fmt.Sprint(more, " more"))
	}
	d.add(Finding{Problem: QuotaReached,
		Reason: fmt.Sprintf("Appends fail for the streams of %s %s: they have reached max_stored_bytes.",
			plural.Form(len(names), "role", "roles"), list(names)),
		NextStep: "walle.roles has the sizes. Free space or raise the quota: see docs/sql/roles.md."})
}

// unprotectedWalle notes a cluster in which other roles have had passwords, but the superuser walle has not. Those
// passwords protect nothing while some node admits walle without authentication.
func (d *diagnosis) unprotectedWalle() {
	roles := d.snapshot.Rights()
	if walle := roles.Walle(); walle.HasHadPassword() || !walle.Has(rights.Login) || !roles.HasHadPasswords() {
		return
	}
	admitsUnproven := func(n *nodeState) bool {
		return n.absence == "" && (n.report.CertificateLeft == nil || n.report.AcceptsInsecure)
	}
	if slices.ContainsFunc(d.nodes, admitsUnproven) {
		d.add(Finding{Problem: OpenSuperuser,
			Reason: "Only roles other than walle have had a password, so any client can log in as the superuser walle.",
			NextStep: "Give a password to each role that logs in, and then run ALTER ROLE walle PASSWORD '…': " +
				"see docs/operations/certificates.md#who-may-log-in."})
	}
}
