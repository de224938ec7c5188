package campaign

import (
	"errors"
	"slices"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// meet prepares the faults that give nodes new addresses. It waits until each node knows all addresses, so that a moved
// node can find a node that has not moved.
func meet(s *Scene) error { return s.Operator.awaitMet() }

func moveOne(s *Scene) (Strike, error) { return s.move(s.someNode()) }

// moveSeveral moves a random number of nodes, at least two.
func moveSeveral(s *Scene) (Strike, error) {
	return s.move(shuffled(s, s.Cluster.Nodes)[:2+s.Rand.IntN(len(s.Cluster.Nodes)-1)]...)
}

// move kills nodes, and restarts them with new peer addresses. The nodes that stay keep their flags. A moved node's
// flags list the current addresses of the other nodes. If at least one node stays, the flags sometimes keep the old
// addresses instead. The moved node can then find the others through the node that stayed.
func (s *Scene) move(nodes ...*rig.Node) (_ Strike, err error) {
	killed := s.kill(Servers(nodes...)...)
	var moves []string
	for i, place := range s.newPlaces(hosts(killed.Hits...)) {
		err = errors.Join(err, nodes[i].Move(place))
		moves = append(moves, nodes[i].Name+" to "+nodes[i].Peer)
	}
	all := len(nodes) == len(s.Cluster.Nodes)
	if !all && s.Rand.IntN(2) == 0 {
		moves = append(moves, "with old addresses in their flags")
	} else {
		for _, n := range nodes {
			s.Cluster.Introduce(n)
		}
	}
	return Strike{strings.Join(moves, ", "), killed.Hits, func() error {
		if err := errors.Join(killed.Heal(), s.Operator.awaitMet()); err != nil || s.Archive == "" || !all {
			return err
		}
		return s.Operator.Execute("ADOPT ARCHIVE") // otherwise no object would be deleted for the rest of the run
	}}, err
}

// newPlaces chooses a new place for each node that moves. The place determines the node's peer address (see
// network.PeerIP). There are few places, so a node often gets the address that another one had, as pods do.
func (s *Scene) newPlaces(numbers []int) []int {
	now := s.Site.Network.Places()
	var free []int
	for place := 1; place < len(now)+2; place++ {
		if host := slices.Index(now, place); host < 0 || slices.Contains(numbers, host) {
			free = append(free, place)
		}
	}
	for {
		s.Rand.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
		stays := false
		for i, number := range numbers {
			stays = stays || free[i] == now[number]
		}
		if !stays {
			return free[:len(numbers)]
		}
	}
}
