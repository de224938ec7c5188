package health

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// A forgotten or contradictory label must be a note about its node, and consistent labels must be none.
func TestMixedLabels(t *testing.T) {
	for labels, want := range map[string]string{
		"//h1 //h2":                     "",
		"eu/a/h1 eu/a/h1":               "",
		"eu/a/h1 us//h2":                "",
		"eu/a/127.0.0.1 eu/b/127.0.0.1": "",
		"//h1 eu/a/h1":                  "Node a has no --region",
		"eu/a/h1 eu//h2":                "Node b has no --zone",
		"eu/a/h1 eu/b/h1":               "Nodes a and b share host h1",
	} {
		nodes := []state.Node{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "joining"}}
		for i, label := range strings.Fields(labels) {
			n, parts := &nodes[i], strings.Split(label, "/")
			n.Region, n.Zone, n.Host, n.Newest = parts[0], parts[1], parts[2], state.VersionNewest
		}
		notes := mixedLabels(nodes)
		if want == "" && notes == nil {
			continue
		}
		if want == "" || len(notes) != 1 || notes[0].Status != Well || !strings.HasPrefix(notes[0].Reason, want) {
			t.Errorf("%s: got %+v, want %q", labels, notes, want)
		}
	}
}
