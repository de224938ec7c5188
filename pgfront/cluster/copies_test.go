package cluster

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// A change of members that waits for lost entries must say so, and no other one.
func TestLackEntries(t *testing.T) {
	report := func(missing uint64) replication.Report {
		return replication.Report{Status: replication.Status{Missing: missing}}
	}
	c := Copies{Reports: map[replication.NodeID]replication.Report{1: report(5), 2: report(1), 3: report(0)}}
	for _, test := range []struct {
		old  []replication.NodeID
		want bool
	}{
		{nil, false},
		{[]replication.NodeID{1}, true},
		{[]replication.NodeID{1, 2}, true},
		{[]replication.NodeID{1, 3}, false},
		{[]replication.NodeID{1, 4}, false}, // node 4 does not answer, and may have them
	} {
		if got := c.LackEntries(test.old); got != test.want {
			t.Errorf("old members %v: %v", test.old, got)
		}
	}
}

// The uncommitted tail of a node that has just returned must not count as a copy of the entries with the same ids.
func TestCompleteIgnoresStaleTail(t *testing.T) {
	withGap := replication.Report{Status: replication.Status{Last: 2, Flush: 50, Commit: 50, Missing: 30}}
	for status, want := range map[replication.Status]bool{
		{Last: 1, Flush: 100, Commit: 10}: false,
		{Last: 1, Flush: 50, Commit: 50}:  true,
		{Last: 2, Flush: 50, Commit: 10}:  true,
	} {
		c := Copies{Reports: map[replication.NodeID]replication.Report{1: withGap, 2: {Status: status}}, commit: 50}
		if got := c.Complete(); got != want {
			t.Errorf("%+v: %v", status, got)
		}
	}
}
