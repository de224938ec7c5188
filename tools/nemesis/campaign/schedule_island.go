package campaign

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/tools/rig"
)

// Island keeps the clients' home region cut off from all others, and so from the catalog's majority, while it runs
// Mixed. The clients must recover from each fault while the region stays cut off. The schedule's planted fault (see
// Run.Plant) leaves the streams' option "independent" off.
func Island(ctx context.Context, s *Scene) error {
	if s.Site.Network == nil {
		return errors.New("an island needs a network of namespaces, and so root")
	}
	independent := !s.Plant("makes no progress")
	for _, stream := range s.streams {
		if err := s.Operator.Execute(fmt.Sprintf("ALTER STREAM %s SET (independent = %v)", stream.Name, independent)); err != nil {
			return err
		}
	}
	if err := s.Operator.Everywhere("the streams are in their region", copiesComplete(lagUnderLoad)); err != nil {
		return err
	}
	cut := Fault{Name: "island", Strike: func(s *Scene) (Strike, error) { return s.CutOff(s.Cluster.Near()...) }}
	return s.during(cut, func(st Strike) error {
		s.Say("%s: %s, for %v", cut, st.What, s.Duration)
		if err := Mixed(ctx, s); err != nil {
			return err
		}
		s.calm(ctx) // Mixed does not wait for the recovery from its last fault
		if s.Failed() {
			return nil
		}
		return checkIsland(ctx, s.Cluster.Near())
	})
}

// checkIsland returns an error unless each of the nodes fails /readyz, for lack of the catalog, but passes
// /readyz?regional.
func checkIsland(ctx context.Context, nodes []*rig.Node) error {
	for _, n := range nodes {
		if n.Check(ctx, "/readyz") == nil {
			return fmt.Errorf("%s is ready, although its region is cut off", n)
		}
		if err := n.Await(ctx, func(ctx context.Context) error { return n.Check(ctx, "/readyz?regional") }); err != nil {
			return err
		}
	}
	return nil
}
