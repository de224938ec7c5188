package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// A node is late two intervals after its last purge began, after it joined, or after the interval changed.
func TestPurgeDeadlines(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b")
	micros := func(hour int64) int64 { return hour * time.Hour.Microseconds() }
	first := m.fold.now.Nodes()[0]
	for _, step := range []struct {
		hour   int64
		change Change
		want   string // the hours of the deadlines
	}{
		{1, &NodePurged{first.ID, micros(1)}, "[]"},
		{10, &PurgeIntervalSet{time.Hour}, "[12 12]"},
		{11, &PurgeIntervalSet{time.Hour}, "[12 12]"},
		{14, &NodePurged{first.ID, micros(13)}, "[15 12]"},
		{20, &NodeAnnounced{first}, "[15 12]"},
		{20, &NodeAnnounced{Node{ID: 9, Name: "n9", PeerAddr: "n9:1", Newest: VersionNewest}}, "[15 12 22]"},
		{21, &PurgeIntervalSet{}, "[]"},
	} {
		out := m.fold.change(&replication.Entry{AppendedAt: micros(step.hour)}, step.change)
		m.reload()
		var hours []int64
		for _, p := range m.fold.now.Purges() {
			if p.IsLate(p.Deadline.Add(1)) {
				hours = append(hours, p.Deadline.UnixMicro()/micros(1))
			}
		}
		if got := fmt.Sprint(hours); got != step.want || out.Err != nil {
			t.Fatalf("after %+v: %s, want %s: %v", step.change, got, step.want, out.Err)
		}
	}
}
