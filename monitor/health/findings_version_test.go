package health

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// The note on a held version must promise a roll-back only while one is possible, and must leave the verdict alone.
func TestHeldVersion(t *testing.T) {
	upgraded := state.Node{ID: 1, Name: "n1", Version: "v1", Newest: state.Version9}
	held := upgraded
	held.Newest, held.Holds = state.Version8, true
	f := state.NewFold([]state.Node{{ID: 1, Name: "n1"}})
	for i, start := range []struct {
		node state.Node
		says string
	}{{held, "is held at version 8 by n1"}, {upgraded, ""}, {held, "has version 9, above"}} {
		change := state.EncodeChange(f.Snapshot().ClusterVersion(), state.RequestID(i+1), &state.NodeAnnounced{Node: start.node})
		if _, _, out, err := f.Apply(&replication.Entry{ID: replication.EntryID(i + 1), Data: change}); err != nil || out.Err != nil {
			t.Fatal(err, out.Err)
		}
		if n, _ := f.Snapshot().NodeByID(1); n != start.node {
			t.Errorf("start %d: the catalog has %+v", i, n)
		}
		d := diagnosis{survey: newSurvey(f.Snapshot())}
		d.heldVersion()
		note := append(d.findings, Finding{})[0]
		if note.Status != Well || !strings.Contains(note.Reason, start.says) || (start.says == "" && note.Reason != "") {
			t.Errorf("start %d: %+v", i, d.findings)
		}
	}
}
