package campaign

import (
	"io"
	"testing"
	"time"
)

// TestExcuses fails if slow nodes, routine work or a fault of long ago excuse a lost claim, or if a failure does not.
func TestExcuses(t *testing.T) {
	slow, crawl := Fault{Name: "slow-cpus", Lane: Speed}, Fault{Name: "crawl-cpus", Lane: Speed}
	deploy, kill := Fault{Name: "deploy", Lane: Operations}, Fault{Name: "kill-all", Lane: Processes}
	bad := Fault{Name: "bad-disks", Lane: Speed}
	for _, c := range []struct {
		faults  []Fault
		excused bool
	}{
		{nil, false}, {[]Fault{crawl}, false}, {[]Fault{slow, deploy}, false},
		{[]Fault{crawl, deploy}, true}, {[]Fault{slow, kill}, true},
		{[]Fault{bad}, false}, {[]Fault{bad, deploy}, true},
	} {
		r := &Run{Config: Config{Lease: 10 * time.Second}, Report: NewReport(io.Discard)}
		r.struck.begin(kill, r.Now)()
		for _, f := range c.faults {
			r.struck.begin(f, r.Now)
		}
		r.LeaderFailed("s", time.Hour, "a claim is lost")
		if r.Failed() == c.excused {
			t.Errorf("during %v, the violations are %q", c.faults, r.Violations())
		}
	}
}

// TestComparison fails if a plain loop excuses a leader on another node, or long after its lapse.
func TestComparison(t *testing.T) {
	var c comparison
	c.noteLeader("near", "n1", time.Second)
	c.noteLeader("far", "n2", time.Second)
	c.noteTrouble(plainLapse, "n1", time.Second)
	c.noteTrouble(closeCall, "n2", time.Second)
	if !c.excuses(plainLapse, "near", 0) || c.excuses(plainLapse, "far", 0) || c.excuses(plainLapse, "near", time.Minute) {
		t.Error("a lapse must excuse only the leaders of its node and its time")
	}
}
