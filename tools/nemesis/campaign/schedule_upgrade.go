package campaign

import (
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/tools/rig"
)

// Upgrade upgrades the nodes from the program Config.Old to that of this source tree, one node at a time. First it
// upgrades all nodes and rolls them back, with the cluster's version capped. Then it upgrades them for good. Clients
// have to make progress after each step.
func Upgrade(ctx context.Context, s *Scene) error {
	type step struct {
		node    *rig.Node
		program string
		flags   []string
	}
	var up, back, all []step
	for _, n := range s.Cluster.Members() {
		trial := step{n, s.Nodes.Program, n.Flags}
		trial.flags = append(slices.Clip(n.Flags), fmt.Sprint("--max-cluster-version=", s.Version))
		up, back = append(up, trial), slices.Insert(back, 0, step{n, s.Old, n.Flags})
		all = append(all, step{n, s.Nodes.Program, n.Flags})
	}
	defer s.meanwhile(ctx)()
	steps := slices.Concat(up, back, all)
	for i, step := range steps {
		// Kill every second node, so that each program also has to recover what the other left after a crash.
		if err := s.install(step.node, step.program, step.flags, i%2 == 1); err != nil {
			return err
		}
		check := rig.Exec("SELECT count(*) FROM walle.streams")
		if i == len(steps)-1 {
			check = rig.Holds(fmt.Sprintf("SELECT min(cluster_version) = %d FROM walle.nodes", state.VersionNewest))
		}
		if err := s.Operator.Insist("restart", func() error { return s.Operator.on(step.node, check) }); err != nil {
			return err
		}
		s.Say("%s runs %s", step.node, step.program)
		if err := s.awaitProgress(ctx, 3); err != nil {
			return err
		}
	}
	return nil
}

// install restarts a node with another program.
func (s *Scene) install(n *rig.Node, program string, flags []string, kill bool) error {
	if kill {
		defer n.Kill()()
	}
	up, err := n.Stop()
	n.Program, n.Flags = program, flags
	up()
	return err
}
