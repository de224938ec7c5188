package state

// Located is like Nodes, but fills in missing labels. A node without a region or a zone gets that of the other nodes
// on its host, if those agree. It is easy to forget the labels when starting a node for a second disk, and that node
// would then seem to be at another site.
func (s *Snapshot) Located() []Node {
	nodes := s.Nodes()
	type host struct{ region, name string }
	inherit := func(hostOf func(*Node) host, label func(*Node) *string) {
		agreed := make(map[host]string) // "" where the nodes disagree
		for i := range nodes {
			h, own := hostOf(&nodes[i]), *label(&nodes[i])
			switch other, seen := agreed[h]; {
			case own == "" || h.name == "" || s.nodes[i].state == NodeDropped:
			case !seen:
				agreed[h] = own
			case other != own:
				agreed[h] = ""
			}
		}
		for i := range nodes {
			if own := label(&nodes[i]); *own == "" {
				*own = agreed[hostOf(&nodes[i])]
			}
		}
	}
	inherit(func(n *Node) host { return host{name: n.HostName()} }, func(n *Node) *string { return &n.Region })
	inherit(func(n *Node) host { return host{n.Region, n.HostName()} }, func(n *Node) *string { return &n.Zone })
	return nodes
}
