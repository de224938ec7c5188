package replication

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Reached decides the commit and the lease: it is the greatest value that a majority has
// reached. A result that is too high would acknowledge what only a minority holds.
func TestReached(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		c := randomConfiguration(r)
		values := make(map[NodeID]EntryID)
		for _, n := range c.Nodes() {
			if r.IntN(4) > 0 {
				values[n] = EntryID(r.IntN(6))
			}
		}
		of := func(n NodeID) (EntryID, bool) { v, ok := values[n]; return v, ok }
		var want EntryID
		for v := range EntryID(6) {
			if c.Majority(func(n NodeID) bool { have, ok := values[n]; return ok && have >= v }) {
				want = v
			}
		}
		if got := Reached(c, of); got != want {
			t.Fatalf("%v: of %v a majority reaches %d, want %d", c, values, got, want)
		}
	}
}

// A claim meets everything that was decided in its own configuration, and in the one before or
// after it: any two majorities share a node.
func TestMajoritiesMeet(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for range 20_000 {
		joint := randomConfiguration(r)
		steps := []Configuration{joint}
		if joint.Old != nil {
			steps = append(steps, Configuration{Members: joint.Old}, Configuration{Members: joint.Members})
		}
		a, b := r.Uint32(), r.Uint32()
		is := func(set uint32) func(NodeID) bool { return func(n NodeID) bool { return set>>n&1 == 1 } }
		if !joint.Majority(is(a)) {
			continue
		}
		for _, c := range steps {
			if c.Majority(is(b)) && !slices.ContainsFunc(joint.Nodes(), func(n NodeID) bool { return is(a & b)(n) }) {
				t.Fatalf("%v and %v: %b and %b are majorities", joint, c, a, b)
			}
			if c.Majority(is(b)) && joint.Majority(is(^b)) {
				t.Fatalf("%v and %v: %b is a majority, and the others, too", joint, c, b)
			}
		}
		if joint.Blocks(is(a)) != !joint.Majority(is(^a)) && len(joint.Members)%2 == 1 && len(joint.Old)%2 == 1 {
			t.Fatalf("%v: %b blocks: %v", joint, a, joint.Blocks(is(a)))
		}
	}
}

// randomConfiguration has one to five members, and half of the time as many old ones.
func randomConfiguration(r *rand.Rand) Configuration {
	some := func() (nodes []NodeID) {
		for _, i := range r.Perm(7)[:1+r.IntN(5)] {
			nodes = append(nodes, NodeID(i+1))
		}
		slices.Sort(nodes)
		return nodes
	}
	c := Configuration{Members: some()}
	if r.IntN(2) == 0 {
		c.Old = some()
	}
	return c
}

// Old members delete their replicas when they leave. A log that only looks complete must not let them: what it
// has in place of the committed entries does not help any more.
func TestCopied(t *testing.T) {
	c := Configuration{Number: 5, Members: []NodeID{3, 4, 5}, Old: []NodeID{1, 2, 3}, Recovered: 3}
	whole := Report{Config: 5, Status: Status{Flush: 9, Commit: 9}}
	untold := Report{Config: 5, Status: Status{Flush: 9, Commit: 5}} // has not heard yet that the last entries are committed
	gap := Report{Config: 5, Status: Status{Flush: 9, Commit: 9, Missing: 7}}
	diverged := Report{Config: 4, Status: Status{Flush: 12, Commit: 2}}
	void := Report{Config: 2, Status: Status{Flush: 12, Commit: 12}} // its node has not heard that the stream goes on without it
	for _, k := range []struct {
		name    string
		reports map[NodeID]Report
		want    bool
	}{
		{"all have copies", map[NodeID]Report{1: whole, 2: whole, 3: whole, 4: whole, 5: whole}, true},
		{"one old member and one new one have copies", map[NodeID]Report{1: whole, 3: gap, 4: whole, 5: gap}, true},
		{"an old member that leaves may have one more copy", map[NodeID]Report{1: untold, 2: untold, 3: whole, 4: gap, 5: gap}, false},
		{"the new members lack entries", map[NodeID]Report{1: whole, 3: gap, 4: gap, 5: gap}, false},
		{"a log diverges, and the others lack entries", map[NodeID]Report{1: gap, 3: diverged, 4: gap, 5: gap}, false},
		{"a log is void, and the others lack entries", map[NodeID]Report{1: whole, 2: gap, 3: gap, 4: gap, 5: void}, false},
	} {
		if got := c.Copied(k.reports, 9); got != k.want {
			t.Errorf("%s: the old members may leave: %v", k.name, got)
		}
	}
}
