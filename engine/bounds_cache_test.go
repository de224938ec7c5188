package engine

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// A trim point from before a recovery must not hide the new entries that get the same ids, whether this node knew it
// before, or a late answer brings it.
func TestBoundsEndWithRecovery(t *testing.T) {
	const id = 7
	e := &Engine{Pins: new(Pins), cache: make(map[replication.StreamID]boundsCache), moved: make(map[replication.StreamID]replication.Configuration)}
	before, after := replication.Configuration{Number: 1}, replication.Configuration{Number: 4, Recovered: 2}
	e.remember(id, before, Bounds{First: 900, Commit: 1000})
	e.noteConfig(id, after)
	if b, ok := e.remember(id, before, Bounds{First: 900, Commit: 1000}); ok {
		t.Errorf("a late answer counts: %+v", b)
	}
	if b, ok := e.remember(id, after, Bounds{First: 1, Commit: 100}); !ok || b != (Bounds{First: 1, Commit: 100}) {
		t.Errorf("after the recovery the bounds are %+v, %v", b, ok)
	}
}
