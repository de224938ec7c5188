package campaign

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// domainFaults strike all nodes of a host, a zone or a region at once. They need a layout.
func (r *Run) domainFaults() (faults []Fault) {
	if r.Nodes.Layout == nil {
		return nil
	}
	for _, kind := range []struct {
		name string
		of   func(rig.Location) string
	}{
		{"host", func(l rig.Location) string { return l.Host }},
		{"zone", func(l rig.Location) string { return l.Zone }},
		{"region", func(l rig.Location) string { return l.Region }},
	} {
		add := func(how string, lane Lane, strike func(*Scene, ...*rig.Node) (Strike, error)) {
			faults = append(faults, Fault{Name: kind.name + "-" + how, Lane: lane, Strike: func(s *Scene) (Strike, error) {
				domain := kind.of(s.someNode().Location)
				outside := func(n *rig.Node) bool { return kind.of(n.Location) != domain }
				st, err := strike(s, slices.DeleteFunc(s.Cluster.Members(), outside)...)
				st.What = domain + ": " + st.What
				return st, err
			}})
		}
		add("kill", Processes, func(s *Scene, nodes ...*rig.Node) (Strike, error) { return s.kill(Servers(nodes...)...), nil })
		if r.Cluster.Medium() >= rig.BlockDevice {
			add("power", Processes, (*Scene).cutPower)
		}
		if r.Site.Network != nil {
			add("isolate", Links, (*Scene).CutOff)
		}
	}
	return faults
}

// CutOff separates nodes from all others. They still reach each other and the clients. It needs the site's Network.
func (s *Scene) CutOff(nodes ...*rig.Node) (Strike, error) {
	inside := hosts(Servers(nodes...)...)
	outside := slices.DeleteFunc(s.peers(), func(host int) bool { return slices.Contains(inside, host) })
	return Strike{fmt.Sprint(nodes, " are cut off"), Servers(nodes...), Surely(s.drop(network.Between(inside, outside)))}, nil
}
