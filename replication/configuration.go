package replication

import (
	"fmt"
	"slices"
	"strings"
)

// ConfigNumber numbers the configurations of a stream, from 1.
type ConfigNumber uint64

// Configuration lists the nodes that hold replicas of a stream.
//
// To replace {a b c} by {a b d}, the stream goes through three configurations:
//
//	1 {a b c}
//	2 {a b d}, old {a b c}     whatever needs a majority needs one of both
//	3 {a b d}                  once a term has served in 2; or {a b c}, to take the change back
//
// In configuration 2, every decision needs a majority of both sets. So its quorums overlap with those of configurations
// 1 and 3, and a claim in any configuration finds whatever was committed in the previous one. A term has served once a
// majority has begun it, and holds the whole log before it (see Served).
type Configuration struct {
	Number  ConfigNumber
	Members []NodeID // sorted, without duplicates, never changed in place
	Old     []NodeID // the previous members while a change is under way, otherwise nil; kept like Members
	// Recovered is the number of the first configuration after the last permanent loss of a majority; 0 if there was
	// none. The quorums of that configuration need not overlap with those of its predecessor.
	Recovered ConfigNumber
}

// Nodes lists all nodes that hold a replica, sorted.
func (c Configuration) Nodes() []NodeID {
	if c.Old == nil {
		return c.Members
	}
	all := slices.Concat(c.Members, c.Old)
	slices.Sort(all)
	return slices.Compact(all)
}

// Has reports whether n holds a replica.
func (c Configuration) Has(n NodeID) bool {
	return slices.Contains(c.Members, n) || slices.Contains(c.Old, n)
}

// Majority reports whether the nodes that satisfy the predicate are a majority of the members. While the members
// change, they must be a majority of the old members too.
func (c Configuration) Majority(is func(NodeID) bool) bool {
	return majority(c.Members, is) && (c.Old == nil || majority(c.Old, is))
}

// Blocks reports whether the nodes that satisfy the predicate are a majority of the members or of the old members.
// The remaining nodes then cannot decide anything.
func (c Configuration) Blocks(is func(NodeID) bool) bool {
	return majority(c.Members, is) || c.Old != nil && majority(c.Old, is)
}

// Quorum returns how many members make a majority. It is meant for messages to users.
func (c Configuration) Quorum() int { return len(c.Members)/2 + 1 }

func majority(members []NodeID, is func(NodeID) bool) bool {
	n := 0
	for _, m := range members {
		if is(m) {
			n++
		}
	}
	return n > len(members)/2
}

// Reached returns the highest value that a majority of c has reached, or 0 if no majority has a value. The function
// argument returns a node's value, or false if the node has none.
func Reached[T EntryID | Time](c Configuration, of func(NodeID) (T, bool)) T {
	value := reachedBy(c.Members, of)
	if c.Old != nil {
		value = min(value, reachedBy(c.Old, of))
	}
	return value
}

func reachedBy[T EntryID | Time](members []NodeID, of func(NodeID) (T, bool)) T {
	values := make([]T, 0, 8)
	for _, m := range members {
		if v, ok := of(m); ok {
			values = append(values, v)
		}
	}
	if len(values) <= len(members)/2 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)-len(members)/2-1]
}

func (c Configuration) String() string {
	if c.Old == nil {
		return fmt.Sprintf("config %d %v", c.Number, names(c.Members))
	}
	return fmt.Sprintf("config %d %v, old %v", c.Number, names(c.Members), names(c.Old))
}

func names(nodes []NodeID) string {
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = n.String()
	}
	return "{" + strings.Join(list, " ") + "}"
}
