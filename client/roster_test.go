package client

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

func equalInstances(instances, partitions int) map[string]*instance {
	all, streams := make(map[string]*instance), make(map[stream]bool)
	for i := range partitions {
		streams[stream(fmt.Sprint("p", i))] = true
	}
	for i := range instances {
		all[fmt.Sprintf("10.0.0.%d:80", i)] = &instance{streams: streams}
	}
	return all
}

// TestSpread fails if loads differ by more than one, two instances could disagree, or a new instance moves far more
// partitions than it gets.
func TestSpread(t *testing.T) {
	for _, size := range [][2]int{{2, 3}, {3, 10}, {3, 100}, {3, 1000}, {10, 1000}, {17, 1700}} {
		instances, partitions := size[0], size[1]
		before, after := spread(equalInstances(instances-1, partitions)), spread(equalInstances(instances, partitions))
		load, moved := make(map[string]int), 0
		for s, name := range after {
			load[name]++
			if before[s] != name {
				moved++
			}
		}
		loads := slices.Sorted(maps.Values(load))
		if len(after) != partitions || len(loads) != instances || loads[instances-1]-loads[0] > 1 || moved > 2*loads[0]+1 {
			t.Errorf("%v: the loads are %v, and %d partitions have moved", size, loads, moved)
		}
		if !maps.Equal(after, spread(equalInstances(instances, partitions))) {
			t.Errorf("%v: the result differs from call to call", size)
		}
	}
}

// TestSuccessor fails if a partition goes to an instance that lacks it, or is behind with it.
func TestSuccessor(t *testing.T) {
	r := roster{instances: map[string]*instance{
		"anna": {streams: setOf([]stream{"a", "b", "c", "d"}), behind: setOf([]stream{"b", "d"})},
		"ben":  {streams: setOf([]stream{"b", "c"}), behind: setOf([]stream{"c"})},
		"carl": {},
	}}
	r.preferred = spread(r.instances)
	for s, want := range map[stream]string{"a": "anna", "b": "ben", "c": "anna", "d": "", "e": ""} {
		if got := r.successor(s); got != want {
			t.Errorf("the successor for %s is %q, want %q", s, got, want)
		}
	}
}

// TestHeadStart fails if instances compete with a successor that is only slow, or wait long for one that does not exist.
func TestHeadStart(t *testing.T) {
	group := &Partitions{ctx: t.Context(), presence: newPresence(nil, "s", Options{}), claims: newClaimPool(nil, 6*time.Second)}
	defer group.claims.close()
	p := newPartition(group, "p0", State{})
	p.vacantSince.Store(1)
	for _, c := range []struct {
		others        int
		renewal, want time.Duration
	}{{1, time.Millisecond, successorLead}, {1, 5 * time.Second, 2 * time.Second}, {0, 5 * time.Second, successorLead}} {
		group.presence.roster.Store(&roster{instances: equalInstances(c.others, 1)})
		group.claims.steps.note(c.renewal)
		if got := p.campaignAt(0); got < c.want || got > c.want+successorLead/3 {
			t.Errorf("%+v: it campaigns after %v", c, got)
		}
	}
}
