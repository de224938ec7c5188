package server

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A node must delay its stop exactly if the return of other nodes would save a majority.
func TestDependsOn(t *testing.T) {
	type ids = []replication.NodeID
	for name, c := range map[string]struct {
		members, old, down, going ids
		want                      bool
	}{
		"all are up":           {members: ids{1, 2, 3}},
		"one of three is down": {members: ids{1, 2, 3}, down: ids{2}, want: true},
		"the majority is lost": {members: ids{1, 2, 3}, down: ids{2, 3}},
		"one of five is down":  {members: ids{1, 2, 3, 4, 5}, down: ids{2}},
		"two of five are down": {members: ids{1, 2, 3, 4, 5}, down: ids{2, 3}, want: true},
		"a stream of others":   {members: ids{2, 3, 4}, down: ids{2}},
		"the only replica":     {members: ids{1}, down: ids{2}},
		"one of three goes":    {members: ids{1, 2, 3}, going: ids{2}, want: true},
		"one of five goes":     {members: ids{1, 2, 3, 4, 5}, going: ids{2}},
		"others try at once":   {members: ids{1, 2, 3, 4, 5}, down: ids{5}, going: ids{2, 3}, want: true},
		"a move away":          {members: ids{2, 3, 4}, old: ids{1, 2, 3}, down: ids{2}, want: true},
	} {
		up := func(n replication.NodeID) bool { return !slices.Contains(c.down, n) }
		goes := func(n replication.NodeID) bool { return slices.Contains(c.going, n) }
		if got := dependsOn(replication.Configuration{Members: c.members, Old: c.old}, 1, up, goes); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
