package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/tools/rig/network"
)

// meet comes before a move, so that each node knows the address of one that stays.
func meet(s *scene) error { return s.operator.awaitMet() }

func moveOne(s *scene) (strike, error) { return s.move([]int{s.someNode().number}) }

// moveSeveral moves from two nodes to all of them.
func moveSeveral(s *scene) (strike, error) {
	return s.move(s.shuffled()[:2+s.rand.IntN(len(s.cluster.nodes)-1)])
}

// move kills nodes, and starts them with other addresses for their peers. The flags of nodes that
// stay are not changed. Those of a node that moves name the present addresses of the others, or
// still the old ones if a node stays through which it can find them.
func (s *scene) move(numbers []int) (strike, error) {
	c := s.cluster
	var ups []func()
	for _, number := range numbers {
		ups = append(ups, c.nodes[number-1].off())
	}
	var moves []string
	var err error
	for i, to := range s.newPlaces(numbers) {
		n := c.nodes[numbers[i]-1]
		err = errors.Join(err, c.network.Move(n.number, to))
		n.peer = network.PeerIP(to) + peerPort
		moves = append(moves, fmt.Sprintf("%s to %s", n.name, network.PeerIP(to)))
	}
	what := strings.Join(moves, ", ")
	stale := len(numbers) < len(c.nodes) && s.rand.IntN(2) == 0
	if stale {
		what += ", with old addresses in their flags"
	}
	for _, number := range numbers {
		if n := c.nodes[number-1]; stale {
			c.listen(n)
		} else {
			c.configure(n)
		}
	}
	return strike{what: what, hits: numbers, heal: func() error {
		s.startInTurn(ups)
		if err := s.operator.awaitMet(); err != nil || !c.cfg.archive || len(numbers) < len(c.members()) {
			return err
		}
		return s.operator.execute("ADOPT ARCHIVE") // or no object would be deleted for the rest of the run
	}}, err
}

// newPlaces chooses a place in the network of peers for each node that moves. There are few, so a
// node often gets the address that another one had, as pods do.
func (s *scene) newPlaces(numbers []int) []int {
	now := s.cluster.network.Places()
	var free []int
	for place := 1; place < len(now)+2; place++ {
		if host := slices.Index(now, place); host < 0 || slices.Contains(numbers, host) {
			free = append(free, place)
		}
	}
	for {
		s.rand.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
		stays := false
		for i, number := range numbers {
			stays = stays || free[i] == now[number]
		}
		if !stays {
			return free[:len(numbers)]
		}
	}
}
