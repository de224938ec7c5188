package campaign

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// megabit is 1 Mbit/s in bytes a second.
const megabit = 125_000

func hosts(servers ...*rig.Server) (numbers []int) {
	for _, s := range servers {
		numbers = append(numbers, s.Host.Number)
	}
	return numbers
}

// peers returns the hosts on which a node may run.
func (r *Run) peers() []int { return append(hosts(Servers(r.Cluster.Nodes...)...), r.cloneHost.Number) }

func (r *Run) drop(link network.Link) (lift func()) {
	return r.Site.Network.Impose(&network.Rule{Link: link, Loss: 1})
}

// linkFaults returns the faults of the links between one server and the nodes. The clients can still reach that
// server.
func (g group) linkFaults(lane Lane) []Fault {
	if g.run.Site.Network == nil {
		return nil
	}
	peers := g.run.peers()
	return []Fault{
		g.fault("isolate", lane, func(s *Scene, v *rig.Server) Strike { return s.Isolate(v) }),
		g.fault("cut", lane, func(s *Scene, v *rig.Server) Strike {
			n := Pick(s, slices.DeleteFunc(s.Cluster.Members(), func(n *rig.Node) bool { return n.Server == v }))
			return On(v, "does not reach "+n.Name, s.drop(network.Between(hosts(v), hosts(n.Server))))
		}),
		g.fault("deaf", lane, func(s *Scene, v *rig.Server) Strike {
			return On(v, "hears no node", s.drop(network.OneWay(peers, hosts(v))))
		}),
		g.fault("mute", lane, func(s *Scene, v *rig.Server) Strike {
			return On(v, "is heard by no node", s.drop(network.OneWay(hosts(v), peers)))
		}),
		g.fault("slow", lane, func(s *Scene, v *rig.Server) Strike {
			rule := &network.Rule{Link: network.Between(hosts(v), peers), Delay: time.Duration(50+s.Rand.IntN(450)) * time.Millisecond}
			return On(v, fmt.Sprint("has delays of up to ", rule.Delay), s.Site.Network.Impose(rule))
		}),
		g.fault("throttle", lane, func(s *Scene, v *rig.Server) Strike { return s.throttle(v) }),
	}
}

// Isolate cuts a server off from the nodes, and from any further servers that are given. It needs the site's Network.
func (s *Scene) Isolate(victim *rig.Server, more ...*rig.Server) Strike {
	return On(victim, "is cut off", s.drop(network.Between(hosts(victim), append(s.peers(), hosts(more...)...))))
}

func (s *Scene) throttle(servers ...*rig.Server) Strike {
	mbits := 5 + s.Rand.IntN(36)
	rule := &network.Rule{Link: network.Between(hosts(servers...), s.peers()), Rate: mbits * megabit}
	return Strike{fmt.Sprintf("%v reach the nodes with %d Mbit/s", servers, mbits), servers, Surely(s.Site.Network.Impose(rule))}
}

func throttleAll(s *Scene) (Strike, error) {
	return s.throttle(Servers(s.Cluster.Members()...)...), nil
}

func halves(s *Scene) (Strike, error) { return s.split(shuffled(s, s.Cluster.Members())), nil }

// bridge splits the nodes into two parts, except for one node that reaches both.
func bridge(s *Scene) (Strike, error) { return s.split(shuffled(s, s.Cluster.Members())[1:]), nil }

func (s *Scene) split(nodes []*rig.Node) Strike {
	fewer, more := Servers(nodes[:len(nodes)/2]...), Servers(nodes[len(nodes)/2:]...)
	return Strike{fmt.Sprint(fewer, " do not reach ", more), fewer, Surely(s.drop(network.Between(hosts(fewer...), hosts(more...))))}
}

// lossy makes all links unreliable, including those of the clients.
func lossy(s *Scene) (Strike, error) {
	rule := &network.Rule{
		Link: func(int, int) bool { return true },
		Loss: 0.02 + 0.1*s.Rand.Float64(), Double: 0.1, Delay: time.Duration(1+s.Rand.IntN(20)) * time.Millisecond,
	}
	what := fmt.Sprintf("everywhere %.0f %% lost, 10 %% doubled, delays up to %v", 100*rule.Loss, rule.Delay)
	return Strike{what, Servers(s.Cluster.Nodes...), Surely(s.Site.Network.Impose(rule))}, nil
}

// cutClients cuts a node off from clients and services in one direction, but not from the cluster.
func cutClients(s *Scene) (Strike, error) {
	n, peers, inbound := s.someNode(), s.peers(), s.Rand.IntN(2) == 0
	return On(n.Server, "and its clients hear each other only one way", s.drop(func(from, to int) bool {
		if inbound {
			from, to = to, from
		}
		return from == n.Host.Number && !slices.Contains(peers, to)
	})), nil
}

func buffer(s *Scene) (Strike, error) {
	n := s.someNode()
	return On(n.Server, "has a proxy that holds back what clients send", n.Proxy.Buffer()), nil
}
