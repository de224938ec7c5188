package campaign

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/tools/rig"
)

// CanRecover reports whether the run's cluster is one in which faults may recover streams.
func (r *Run) CanRecover() bool { return r.Nodes.Spares > 0 && r.Nodes.Layout == nil && r.Old == "" }

func (r *Run) recoverable() []Stream {
	return slices.DeleteFunc(slices.Clone(r.streams), func(s Stream) bool { return !s.Recoverable })
}

// NotInStorms is the Strike that a fault returns if it is skipped because it must not overlap with other faults.
var NotInStorms = Strike{What: "is left out beside other faults"}

// recoverStreams moves streams to two nodes, freezes one of the two, and recovers the streams from the other. With two
// members, both have every acknowledged entry. So the recovery loses nothing, and all checks of the workloads stay
// valid. The frozen node then continues without a restart, so it still has its outdated claims and stream ends in
// memory.
func recoverStreams(s *Scene) (Strike, error) {
	if !s.Alone {
		return NotInStorms, nil
	}
	lost := s.someNode()
	survivor := Pick(s, slices.DeleteFunc(s.Cluster.Members(), func(n *rig.Node) bool { return n == lost }))
	alterAll := func(action func(Stream) string) (err error) {
		for _, stream := range s.recoverable() {
			err = errors.Join(err, s.Operator.At(survivor, "alter "+stream.Name, rig.Exec("ALTER STREAM "+stream.Name+" "+action(stream))))
		}
		return err
	}
	resize := func(option func(Stream) string) error {
		return errors.Join(alterAll(func(stream Stream) string { return "SET (" + option(stream) + ")" }),
			s.Operator.At(survivor, "the copies are complete", copiesComplete(lagUnderLoad)))
	}
	if err := resize(func(Stream) string { return membersOption([]*rig.Node{survivor, lost}) }); err != nil {
		return Strike{}, err
	}
	recovered := s.struck.begin(Fault{Name: "no majority"}, s.Now)
	thaw := lost.Freeze()
	err := alterAll(func(Stream) string { return "RECOVER FROM " + survivor.Name })
	recovered()
	return Strike{What: fmt.Sprintf("%s is frozen, and its streams go on from %s", lost, survivor), Heal: func() error {
		thaw()
		return resize(func(stream Stream) string { return fmt.Sprint("replicas = ", stream.Replicas) })
	}}, err
}
