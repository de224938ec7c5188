package explore

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// TestCounters fails if a Replica has a counter that explore does not know. Then states that
// differ only in it would not be merged, and no scope would be exhausted.
func TestCounters(t *testing.T) {
	if !countersKnown() {
		t.Errorf("the counters of a Replica are %v; say in counters.go what the new ones count", countersOf(reflect.TypeFor[replication.Replica](), ""))
	}
}

// TestRenumber_Slow steps two nodes with the same inputs, and renumbers one of them after each step.
// If they ever sent different messages, the search would follow a replica that can't exist.
func TestRenumber_Slow(t *testing.T) {
	longtest.Slow(t)
	s := own("renumber", Bounds{Lags: Free, Crashes: 1}, force(2, 1), force()).with(Dead).after(ServedClaim{[]int{1, 2}, [][]int{{1}}})
	x, err := newExplorer(s)
	if err != nil {
		t.Fatal(err)
	}
	h := &search{explorer: x, options: Options{Cores: 1, Worlds: 3000}}
	if r := h.run(); r.Failure != nil {
		t.Fatal(r.Failure)
	}
	var messages []uint32 // to node 1
	for id, p := range x.messages.all() {
		if p.node == 0 {
			messages = append(messages, uint32(id))
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 1500 {
		nodes := [2]*node{x.newNode(0), x.newNode(0)}
		for range 60 {
			in := input{kind: inDeliver, arg: messages[r.IntN(len(messages))]}
			switch n := len(nodes[0].pending); {
			case n > 0 && r.IntN(4) == 0:
				in = input{inSync, uint32(1 + r.IntN(n))}
			case r.IntN(10) == 0:
				in = input{inCrash, uint32(r.IntN(n + 1))}
			case r.IntN(10) == 0 && nodes[0].replica.Deadline() != replication.Never:
				in = input{kind: inTimer}
			}
			if said, says, broken := both(x, nodes, in); broken {
				break // the messages are not of one world, and both nodes find that
			} else if !slices.Equal(said, says) {
				t.Fatalf("after %v one node sends %v, the renumbered one %v", in, said, says)
			}
		}
	}
}

// both steps a normal node and a renumbered one, and returns the digests
// of their messages.
func both(x *explorer, nodes [2]*node, in input) (said, says []digest, broken bool) {
	said, one := stepped(x, nodes[0], in, false)
	says, other := stepped(x, nodes[1], in, true)
	return said, says, one && other
}

func stepped(x *explorer, n *node, in input, renumbered bool) (says []digest, broken bool) {
	defer func() {
		if _, ok := recover().(replication.Violation); ok {
			broken = true
		}
	}()
	x.renumbers = renumbered
	sends, _ := x.stepNode(0, n, in)
	for _, e := range sends {
		says = append(says, digestOf(e))
	}
	return says, false
}
