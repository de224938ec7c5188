package state

import (
	"reflect"
	"testing"
	"time"
)

// A further key must keep its index through other changes and a save, and its name in a copy of its table. A
// restore to an earlier time must bring a dropped key back.
func TestFoldFurtherKeys(t *testing.T) {
	l := newLog(t)
	l.fold.raiseTo(VersionNewest)
	create := created("s")
	create.Shared = true
	create.Schema = &Schema{Table: true, Columns: []Column{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		Keys: []UniqueKey{{Name: "once", Columns: []int{3, 1, 2}, Constraint: Unique}}}
	first := l.add(create).Desc
	s := l.add(&ColumnsAltered{ID: first.ID, Rename: ColumnRename{"a", "z"}}).Desc
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	d, _ := saved.now.StreamOfIndex("once")
	if len(d.Indexes) != 3 || !reflect.DeepEqual(d.Indexes, first.Indexes) || !reflect.DeepEqual(d.Schema.Keys, s.Schema.Keys) {
		t.Fatalf("the saved table is %+v, want %+v", d, s)
	}

	twin := s
	twin.ID, twin.Name = 99, "restored"
	saved.put(&twin)
	if listed := twin.ListedSchema().Keys[0].Name; listed != "once1" || twin.Schema.Keys[0].Name != "once" {
		t.Errorf("a copy has the key %+v, which is listed as %s", twin.Schema.Keys, listed)
	}

	replace, _ := Redefined(s, func(to *Schema) error {
		to.Keys[0].Dropped = true
		to.Keys = append(to.Keys, UniqueKey{Name: "once", Columns: []int{2}})
		return nil
	})
	d = l.add(replace).Desc
	if len(d.Indexes) != 1 || d.Schema.NameOf(d.Indexes[0].Value[0].Column) != "b" {
		t.Errorf("another key of the same name has the index %+v", d.Indexes)
	}
	then := d.Schema.clone()
	then.RewindKeys(time.UnixMicro(then.Keys[1].Since - 1))
	if !then.Equal(s.Schema) {
		t.Errorf("before that change, the keys were %+v", then.Keys)
	}
}

// A key that is being built must survive a save, and never go back to that state. A restore to its time must not take it
// for valid if its validation has failed.
func TestFoldBuildingKey(t *testing.T) {
	l := newLog(t)
	l.fold.raiseTo(VersionNewest)
	create := created("s")
	create.Shared, create.Schema = true, &Schema{Table: true, Columns: []Column{{Name: "a"}}}
	d := l.add(create).Desc
	change := func(edit func(*Schema)) error {
		ch, _ := Redefined(d, func(to *Schema) error {
			edit(to)
			return nil
		})
		out := l.add(ch)
		d = out.Desc
		return out.Err
	}
	if err := change(func(to *Schema) {
		to.Keys = []UniqueKey{{Name: "late", Columns: []int{1}, NotValid: true, Building: true}}
	}); err != nil {
		t.Fatal(err)
	}
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if read, _ := saved.now.Stream("s"); !reflect.DeepEqual(read.Schema.Keys, d.Schema.Keys) || len(read.Schema.EnforcedKeys()) > 0 {
		t.Errorf("the saved keys are %+v, want %+v", read.Schema.Keys, d.Schema.Keys)
	}
	if err := change(func(to *Schema) { to.Keys[0].Building = false }); err != nil {
		t.Fatal(err)
	}
	if change(func(to *Schema) { to.Keys[0].Building = true }) == nil {
		t.Error("an enforced key is Building again")
	}
	if err := change(func(to *Schema) { to.Keys[0].Dropped = true }); err != nil {
		t.Fatal(err)
	}
	then := d.Schema.clone()
	then.Keys[0].Until = then.Keys[0].Since + 1
	then.RewindKeys(time.UnixMicro(then.Keys[0].Since))
	if len(then.FurtherKeys()) != 1 || len(then.ValidKeys()) > 0 {
		t.Errorf("before it was taken back, the key was %+v", then.Keys)
	}
}
