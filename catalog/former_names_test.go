package catalog

import (
	"testing"

	"github.com/walle-log/walle/engine"
)

// reload replaces the fold by one that was saved and read again.
func (l *log) reload(t *testing.T) {
	saved, err := decodeFold(l.fold.encode())
	if err != nil {
		t.Fatal(err)
	}
	l.fold = saved
}

// No stream may get a name by which a consumer has known another, also after a restart. The others must be free.
func TestReservedNames(t *testing.T) {
	l := newLog(t)
	l.add(&versionRaised{})
	s, other := l.add(created("a")).desc, l.add(created("other")).desc
	first := l.consume("first", Consumer{Stream: s.ID}).desc
	l.add(&streamAltered{ID: s.ID, Name: "b"})
	late := created("late")
	late.Consumer, late.Reads = &Consumer{Stream: s.ID}, "a"
	l.wantKind(l.add(late), engine.KindInvalid)
	l.consume("slot", Consumer{Stream: s.ID, Plugin: "pgoutput"})
	l.add(&streamAltered{ID: s.ID, Name: "c"})
	l.reload(t)
	free := func(name string) {
		t.Helper()
		if err := l.add(created(name)).err; err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	l.wantKind(l.add(created("a")), engine.KindNameReserved)
	l.wantKind(l.add(&streamAltered{ID: other.ID, Name: "a"}), engine.KindNameReserved)
	l.wantKind(l.add(&streamRestored{Step: restoreBegun, Stream: *created("a")}), engine.KindNameReserved)
	l.add(&streamDropped{ID: first.ID})
	free("a")
	l.wantKind(l.add(created("b")), engine.KindNameReserved)
	l.add(&streamDropped{ID: s.ID, Cascade: true})
	free("b")
}

// A name must not pass from one column of a shared stream to another, also after a restart.
func TestFormerColumns(t *testing.T) {
	l := newLog(t)
	l.add(&versionRaised{})
	s := created("s")
	s.Shared, s.Schema = true, &Schema{Columns: []Column{{Name: "a"}, {Name: "b"}}}
	id := l.add(s).desc.ID
	l.add(&columnsAltered{ID: id, Rename: ColumnRename{"a", "old"}})
	l.reload(t)
	l.wantKind(l.add(&columnsAltered{ID: id, Add: []Column{{Name: "a"}}}), engine.KindInvalid)
	l.wantKind(l.add(&columnsAltered{ID: id, Rename: ColumnRename{"b", "a"}}), engine.KindInvalid)
	if err := l.add(&columnsAltered{ID: id, Rename: ColumnRename{"old", "a"}}).err; err != nil {
		t.Errorf("the column cannot get its name back: %v", err)
	}
}
