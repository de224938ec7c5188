package campaign

import (
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

// forever is longer than any run.
const forever = 24 * time.Hour

// OnDisks injects a fault into the disks of several nodes, by calling the function hurt for each node. If that call
// returns a function, calling the returned function ends the fault on the node.
func OnDisks(nodes []*rig.Node, what string, hurt func(*rig.Node) (func(), error)) (_ Strike, err error) {
	var heals []func()
	for _, n := range nodes {
		heal, failed := hurt(n)
		if heal != nil {
			heals = append(heals, heal)
		}
		err = errors.Join(err, failed)
	}
	return Strike{fmt.Sprint("the disks of ", nodes, " ", what), Servers(nodes...), Surely(heals...)}, err
}

// fillDisks fills one disk to the last block, or sometimes several.
func fillDisks(s *Scene) (Strike, error) {
	nodes := []*rig.Node{s.someNode()}
	if s.Rand.IntN(4) == 0 {
		nodes = shuffled(s, s.Cluster.Nodes)[:1+s.Rand.IntN(len(s.Cluster.Nodes))]
	}
	return OnDisks(nodes, "are full", func(n *rig.Node) (func(), error) { return n.Disk.Fill() })
}

// Reserve returns the bytes that nodes keep free on their disks.
func (o *Operator) Reserve() (bytes int64, err error) {
	err = o.Anywhere("find the reserve", rig.Scan("SELECT max(min_free_bytes) FROM walle.nodes", &bytes))
	return bytes, err
}

func fillReserve(s *Scene) (Strike, error) {
	reserve, err := s.Operator.Reserve()
	if err != nil {
		return Strike{}, err
	}
	return OnDisks([]*rig.Node{s.someNode()}, "have three quarters of their reserve", func(n *rig.Node) (func(), error) {
		return n.Disk.FillUpTo(reserve / 4 * 3)
	})
}

func slowDisk(s *Scene) (Strike, error)     { return s.delaySyncs(300*time.Millisecond, s.someNode()) }
func hangDisk(s *Scene) (Strike, error)     { return s.delaySyncs(forever, s.someNode()) }
func hangMajority(s *Scene) (Strike, error) { return s.delaySyncs(forever, s.majority()...) }

func (s *Scene) delaySyncs(delay time.Duration, nodes ...*rig.Node) (Strike, error) {
	return OnDisks(nodes, fmt.Sprint("take ", delay, " to sync"), func(n *rig.Node) (func(), error) {
		return n.DelaySyncs(s.Operator.Context, delay)
	})
}
