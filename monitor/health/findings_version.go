package health

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/internal/quote"
)

func (d *diagnosis) versions() {
	var versions []string
	for _, n := range d.nodes {
		if n.Version != "" {
			versions = append(versions, quote.Line(n.Version))
		}
	}
	slices.Sort(versions)
	if versions = slices.Compact(versions); len(versions) > 1 {
		d.add(Finding{Problem: VersionsDiffer, Reason: "The nodes run different versions: " + list(versions) + ".",
			NextStep: "Finish the upgrade. walle node list shows each node's version."})
	}
}

// heldVersion reports the nodes with --max-cluster-version. It also reports the nodes whose flag is below the cluster's
// version, so that the operator does not believe that the cluster can still roll back.
func (d *diagnosis) heldVersion() {
	version := d.snapshot.ClusterVersion()
	var holding, tooLate []string
	for _, n := range d.nodes {
		switch {
		case n.Holds && n.Newest == version:
			holding = append(holding, n.String())
		case n.Holds && n.Newest < version:
			tooLate = append(tooLate, n.String())
		}
	}
	if holding != nil {
		d.add(Finding{Problem: VersionHeld,
			Reason: fmt.Sprintf("The cluster is held at version %d by %s, so it can roll back to the release with that version.",
				version, list(holding)),
			NextStep: "To finish the upgrade for good, restart these nodes without --max-cluster-version, one at a time."})
	}
	if tooLate != nil {
		d.add(Finding{Problem: VersionHeld,
			Reason: fmt.Sprintf("The cluster has version %d, above --max-cluster-version of %s. It cannot roll back to that version.",
				version, list(tooLate)),
			NextStep: "Remove --max-cluster-version before the next restart."})
	}
}
