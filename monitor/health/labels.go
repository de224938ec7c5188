package health

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// mixedLabels returns a note for each node whose region or zone seems forgotten, or contradicts that of another node on
// its host. Replicas are spread by these labels, so wrong ones promise a safety that does not exist.
func mixedLabels(nodes []state.Node) (notes []Finding) {
	// Skip the nodes that have not announced their labels yet.
	nodes = slices.DeleteFunc(nodes, func(n state.Node) bool { return n.Newest == 0 })
	var labelled []state.Node
	for _, n := range nodes {
		note := Finding{Problem: MixedLabels, Node: n.Name,
			NextStep: "Restart the node with the --region and --zone of its machine. walle node list shows all labels."}
		name := quote.Line(n.Name)
		hasRegion := func(o state.Node) bool { return o.Region != "" }
		hasZone := func(o state.Node) bool { return o.Region == n.Region && o.Zone != "" }
		rival := slices.IndexFunc(labelled, func(o state.Node) bool {
			return o.HostName() == n.HostName() && n.DistanceTo(o) > state.SameHost
		})
		switch {
		case n.Region == "" && slices.ContainsFunc(nodes, hasRegion):
			note.Reason = fmt.Sprintf("Node %s has no --region, but other nodes have. Replicas may be spread badly.", name)
		case n.Zone == "" && slices.ContainsFunc(nodes, hasZone):
			note.Reason = fmt.Sprintf("Node %s has no --zone, but other nodes have. Replicas may be spread badly.", name)
		case rival >= 0 && !isLoopback(n.HostName()): // on loopback, someone is only trying out labels
			note.Reason = fmt.Sprintf("Nodes %s and %s share host %s, but name different zones or regions.",
				quote.Line(labelled[rival].Name), name, quote.Line(n.HostName()))
			note.NextStep = "Restart the nodes of one machine with the same --region and --zone, or give each machine " +
				"its own --host-name."
		default:
			labelled = append(labelled, n)
			continue
		}
		notes = append(notes, note)
	}
	return notes
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && addr.IsLoopback())
}

func (d *diagnosis) labels() {
	var nodes []state.Node
	for _, n := range d.nodes {
		nodes = append(nodes, n.Node)
	}
	d.findings = append(d.findings, mixedLabels(nodes)...)
}

// emptyRegions reports options that name a region whose nodes have all been dropped, or now have other labels.
func (d *diagnosis) emptyRegions() {
	const step = "Start nodes with that --region, or choose another with %s. walle node list shows all labels."
	if g := d.choresOf(RegionEmpty, d.nodes...); g.all > 0 {
		d.add(Finding{Problem: RegionEmpty, NextStep: fmt.Sprintf(step, "ALTER STREAM … SET (regions = …)"),
			Reason: "The regions of " + g.String() + " include one that has no node, so a lost replica may not be replaced."})
	}
	if home := d.latest.HomeRegion(); home != "" && d.latest.LacksRegion(home) {
		d.add(Finding{Problem: RegionEmpty, NextStep: fmt.Sprintf(step, "ALTER CLUSTER SET (home_region = …)"),
			Reason: fmt.Sprintf("The home region %s has no node.", quote.Line(home))})
	}
}
