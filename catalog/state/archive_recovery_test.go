package state

import (
	"testing"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// After a recovery that the catalog has missed, a stream must go on with an older copy unless the archive contradicts it.
func TestResumeAfterRecordedRecovery(t *testing.T) {
	const before, after replication.Term = 1, 2<<32 + 1 // the recovery has configuration 2
	for name, test := range map[string]struct {
		archived Extent
		void     bool
	}{
		"earlier entries":        {Extent{First: 1, Last: mark(20, before)}, false},
		"later entries":          {Extent{First: 1, Last: mark(70, after)}, true},
		"later entries, trimmed": {Extent{First: 71, Last: mark(70, after)}, true},
	} {
		const node = 11
		config := replication.Configuration{Number: 1, Members: []replication.NodeID{node}}
		d := Desc{Config: config, Recovering: Recovering{Since: 1, Nodes: config.Members, Recoveries: 1}}
		found := Remains{node: {{Config: config, Promised: before, First: 1, Commit: 100, Tail: 100}}}
		recorded := &Recorded{Extent: test.archived, Term: after, Recovered: 2, Rewinds: []Rewind{{Kept: 50}}}
		next := new(Snapshot).Resume(d, found, recorded)
		if next.Config.Recovered <= recorded.Recovered || next.Join.Alone != test.void || next.Kept != test.archived.Last.ID {
			t.Errorf("%s: %+v", name, next)
		}
	}
}

func mark(id replication.EntryID, term replication.Term) api.Mark {
	return api.Mark{Position: replication.Position{ID: id}, Term: term}
}
