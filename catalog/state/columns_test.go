package state

import (
	"errors"
	"reflect"
	"testing"

	"github.com/walle-log/walle/engine/api"
)

// Changes of columns that race must have the same effect on all nodes, also on one that starts from its saved fold.
func TestFoldColumns(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	create := created("s")
	create.Schema = &Schema{Key: 1, Columns: []Column{{Name: "a", Type: 25, Typmod: -1, NotNull: true}}}
	first, plain := l.add(create).Desc, l.add(created("plain")).Desc
	b := Column{Name: "b", Type: 1043, Typmod: 9, Default: []byte{}, DefaultText: "''", Tag: 7}
	l.add(&ColumnsAltered{ID: first.ID, Add: []Column{b}})
	last := l.add(&ColumnsAltered{ID: first.ID, Rename: ColumnRename{"a", "c"}}).Desc
	for want, ch := range map[ColumnError]*ColumnsAltered{
		{ColumnExists, "b"}:      {ID: first.ID, Add: []Column{{Name: "d"}, b}},
		{ColumnExists, "c"}:      {ID: first.ID, Rename: ColumnRename{"b", "c"}},
		{ColumnMissing, "a"}:     {ID: first.ID, Rename: ColumnRename{"a", "d"}},
		{ColumnReserved, "term"}: {ID: first.ID, Rename: ColumnRename{"b", "term"}},
		{ColumnsNone, ""}:        {ID: plain.ID, Add: []Column{b}},
	} {
		if got, ok := errors.AsType[*ColumnError](l.add(ch).Err); !ok || *got != want {
			t.Errorf("%+v: got %v, want %v", ch, got, want)
		}
	}
	l.wantKind(l.add(&ColumnsAltered{ID: first.ID, Named: "former", Add: []Column{{Name: "d"}}}), api.KindNoStream)

	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	want := &Schema{Key: 1, Columns: []Column{{Name: "c", Type: 25, Typmod: -1, NotNull: true}, b}}
	if d, _ := saved.now.Stream("s"); !reflect.DeepEqual(d.Schema, want) || !d.Schema.Equal(last.Schema) {
		t.Errorf("the saved columns are %+v", d.Schema)
	}
	if first.Schema.Index("a") != 0 || !last.Schema.Extends(first.Schema) || first.Schema.Extends(last.Schema) {
		t.Errorf("the first columns have become %+v", first.Schema)
	}
}

// A redefinition must not undo another, must get the time of its entry, and must survive in a saved fold.
func TestFoldRedefinitions(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	create := created("s")
	create.Schema = &Schema{Columns: []Column{{Name: "a", Default: []byte{}}, {Name: "b"}}}
	first := l.add(create).Desc
	drop := func(i int) Outcome {
		ch, err := Redefined(first, func(s *Schema) error { s.Columns[i].Drop(); return nil })
		if err != nil {
			t.Fatal(err)
		}
		return l.add(ch)
	}
	dropped := drop(0).Desc.Schema
	l.wantKind(drop(1), api.KindMoving)
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := saved.now.Stream("s"); !reflect.DeepEqual(d.Schema, dropped) || dropped.Columns[0].First().Until.IsZero() {
		t.Errorf("the saved columns are %+v", d.Schema)
	}
	if !dropped.Extends(first.Schema) || first.Schema.Extends(dropped) || dropped.Equal(first.Schema) {
		t.Errorf("%+v does not follow %+v", dropped, first.Schema)
	}
}

// Columns that differ must have different tags, or one would read the other's values after a recovery.
func TestTags(t *testing.T) {
	seen := map[uint32]bool{0: true}
	for _, c := range []Column{{Name: "a"}, {Name: "b"}, {Name: "a", Type: 1}, {Name: "a", Typmod: 1}} {
		if seen[TagOf(c)] {
			t.Errorf("the tag of %+v is taken", c)
		}
		seen[TagOf(c)] = true
	}
}
