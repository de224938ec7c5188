package state

import (
	"testing"

	"github.com/walle-log/walle/engine/api"
)

// reload replaces the fold by one that was saved and read again.
func (l *log) reload(t *testing.T) {
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	l.fold = saved
}

// No stream may get a name by which a consumer has known another, also after a restart. The others must be free.
func TestReservedNames(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	s, other := l.add(created("a")).Desc, l.add(created("other")).Desc
	first := l.consume("first", Consumer{Stream: s.ID}).Desc
	l.add(&StreamAltered{ID: s.ID, Name: "b"})
	late := created("late")
	late.Consumer, late.Reads = &Consumer{Stream: s.ID}, "a"
	l.wantKind(l.add(late), api.KindInvalid)
	l.consume("slot", Consumer{Stream: s.ID, Plugin: "pgoutput"})
	l.add(&StreamAltered{ID: s.ID, Name: "c"})
	l.reload(t)
	free := func(name string) {
		t.Helper()
		if err := l.add(created(name)).Err; err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	l.wantKind(l.add(created("a")), api.KindNameReserved)
	l.wantKind(l.add(&StreamAltered{ID: other.ID, Name: "a"}), api.KindNameReserved)
	l.wantKind(l.add(&StreamRestored{Step: RestoreBegun, Stream: *created("a")}), api.KindNameReserved)
	l.add(&StreamDropped{ID: first.ID})
	free("a")
	l.wantKind(l.add(created("b")), api.KindNameReserved)
	l.add(&StreamDropped{ID: s.ID, Cascade: true})
	free("b")
}

// A name must not pass from one column of a shared stream to another, also after a restart.
func TestFormerColumns(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	s := created("s")
	s.Shared, s.Schema = true, &Schema{Columns: []Column{{Name: "a"}, {Name: "b"}}}
	id := l.add(s).Desc.ID
	l.add(&ColumnsAltered{ID: id, Rename: ColumnRename{"a", "old"}})
	l.reload(t)
	l.wantKind(l.add(&ColumnsAltered{ID: id, Add: []Column{{Name: "a"}}}), api.KindInvalid)
	l.wantKind(l.add(&ColumnsAltered{ID: id, Rename: ColumnRename{"b", "a"}}), api.KindInvalid)
	if err := l.add(&ColumnsAltered{ID: id, Rename: ColumnRename{"old", "a"}}).Err; err != nil {
		t.Errorf("the column cannot get its name back: %v", err)
	}
}
