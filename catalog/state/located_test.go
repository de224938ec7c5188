package state

import (
	"fmt"
	"testing"
)

// Second disks whose labels were forgotten must not pass for another region, and so put a majority on one host.
func TestLabelsOfHost(t *testing.T) {
	m := zoned(t, "eu/a/h1", "eu/b/h2", "eu/c/h3", "//h1", "//h2", "//h3")
	for i := range 24 {
		hosts := map[string]bool{}
		for _, id := range m.create(CreateRequest{Name: fmt.Sprint("s", i)}).Config.Members {
			n, _ := m.fold.now.NodeByID(id)
			hosts[n.Host] = true
		}
		if len(hosts) != 3 {
			t.Fatalf("stream %d is on %v", i, hosts)
		}
	}
	if n := zoned(t, "eu/a/h", "eu/b/h", "eu/a/h", "//h").fold.now.Located()[3]; n.Region != "eu" || n.Zone != "" {
		t.Errorf("on a host with two zones, a node is taken to be in %s/%s", n.Region, n.Zone)
	}
}
