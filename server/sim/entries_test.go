package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// inSequence returns a world in which statements have succeeded one after the other, the nth in the nth second.
func inSequence(statements ...*statement) *world {
	w := &world{}
	for i, s := range statements {
		at := time.Duration(i+1) * time.Second
		w.history.begin(s, at)
		w.history.end(s, nil, at)
	}
	return w
}

// A recovery of the catalog may undo a RENAME. Only then may a read under the old name show a later entry.
func TestEntriesAfterUndoneRename(t *testing.T) {
	w := inSequence(
		&statement{verb: create, name: "a", stream: 1},
		&statement{verb: rename, name: "a", to: "b", stream: 1},
		&statement{verb: insert, name: "a", stream: 1, first: 1, payloads: 1},
		&statement{verb: read, name: "a", stream: 1, linearizable: true, entries: []entry{{1, payload{3, 0, 1}}}},
	)
	if w.checkAllEntries(nil, nil) == nil {
		t.Error("the read passes without a recovery")
	}
	w.history.recoveries = []recovery{{stream: replication.SystemStream, at: 2500 * time.Millisecond}}
	if err := w.checkAllEntries(nil, nil); err != nil {
		t.Error(err)
	}
}

// A read lacks entry 1, which was trimmed for its age. Later a recovery gives the id 1 to a new entry. The read must not be
// judged by the age of that one.
func TestEntriesAfterReissuedID(t *testing.T) {
	lost := map[payload]bool{{2, 0, 1}: true, {3, 0, 1}: true}
	w := inSequence(
		&statement{verb: create, name: "a", stream: 1, age: 1500 * time.Millisecond},
		&statement{verb: insert, name: "a", stream: 1, first: 1, payloads: 1},
		&statement{verb: insert, name: "a", stream: 1, first: 2, payloads: 1},
		&statement{verb: read, name: "a", stream: 1, entries: []entry{{2, payload{3, 0, 1}}}},
		&statement{verb: insert, name: "a", stream: 1, first: 1, payloads: 1},
	)
	if err := checkEntries(w.history.statements, nil, lost); err != nil {
		t.Error(err)
	}
	before := w.history.statements[:4]
	before[0].age = time.Minute
	if checkEntries(before, nil, nil) == nil {
		t.Error("a read passes without an entry that is young")
	}
}
