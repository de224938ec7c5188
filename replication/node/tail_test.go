package node_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
)

// A cut keeps all intact entries in doubt, in the same batch and without replacing another copy.
func TestCutKeepsTail(t *testing.T) {
	const stream, otherCopy = 5, 5 | 1<<56
	config := replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2}}
	for name, test := range map[string]struct {
		damaged []replication.EntryID
		want    string
	}{
		"intact":           {nil, "3 entries in 3..5, gaps []"},
		"damage before it": {[]replication.EntryID{2}, "3 entries in 1..5, gaps [1..2]"},
		"damage within it": {[]replication.EntryID{4}, "2 entries in 3..5, gaps [4..4]"},
		"all damaged":      {[]replication.EntryID{3, 4, 5}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				claim := replication.ClaimID{Node: 2, Nonce: 1}
				old := &stored{commit: 2, state: replication.State{
					Config: config, Promised: 9, Claim: claim, Lease: time.Second, First: 1, History: replication.History{{Term: 1, Start: 1}},
				}}
				for e := (replication.Entry{ID: 1, Term: 1}); e.ID <= 7; e.ID++ {
					e.GroupEnd = e.ID != 6 // the last group contradicts the history
					e.Seal(e.Chain)
					if !slices.Contains(test.damaged, e.ID) {
						old.entries = append(old.entries, e)
					}
				}
				m := newMemory()
				m.streams[stream], m.streams[otherCopy] = old, &stored{state: old.state}
				n := openOn(t, m)
				n.Deliver([]replication.Envelope{{Stream: stream, Config: 1, From: 2, To: 1, Claim: claim, Msg: replication.Begin{
					Term: 9, History: replication.History{{Term: 8, Start: 7}, {Term: 9, Start: 8}},
					Mark: replication.Position{ID: 7, Chain: 1}, Commit: 7,
				}}})
				synctest.Wait()
				n.Close()

				got := ""
				for _, c := range openOn(t, m).Aside(stream) {
					if state := c.Log.State; c.IsTail() && c.Key != otherCopy {
						got += fmt.Sprintf("%d entries in %d..%d, gaps %v", len(m.streams[c.Key].entries), state.First, c.Log.Tail.ID, state.Gaps)
					}
				}
				if got != test.want || len(m.applies) != 1 {
					t.Errorf("%d batches have kept %q; want one, and %q", len(m.applies), got, test.want)
				}
			})
		})
	}
}
