package state

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/walle-log/walle/engine/api"
)

// An index has a name and an id of its own, survives in a saved fold, and goes with its column or its stream.
func TestFoldIndexes(t *testing.T) {
	l := newLog(t)
	l.fold.raiseTo(VersionNewest)
	create := created("s")
	create.Schema = &Schema{Columns: []Column{{Name: "a", Type: 25, Typmod: -1}, {Name: "b", Type: 25, Typmod: -1}}}
	s, plain := l.add(create).Desc, l.add(created("plain")).Desc
	add := func(d Desc, name string, column int) Outcome {
		return l.add(&IndexCreated{ID: d.ID, Index: Index{Name: name, Method: BTree, Value: Expression{{Column: column}}}})
	}
	add(s, "on_a", 4)
	s = add(s, "on_b", 5).Desc
	l.wantKind(add(plain, "on_a", 4), api.KindExists)
	l.wantKind(add(plain, "beyond", 5), api.KindInvalid)

	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := saved.now.StreamOfIndexID(s.Indexes[1].ID); !reflect.DeepEqual(d.Indexes, s.Indexes) {
		t.Errorf("the saved indexes are %+v, want %+v", d.Indexes, s.Indexes)
	}
	twin := s
	twin.ID, twin.Name = 99, "restored"
	saved.put(&twin)
	if x := twin.Indexes[0]; x.Name != "on_a1" || x.ID == s.Indexes[0].ID {
		t.Errorf("a copy of the stream has the index %+v", x)
	}

	drop, _ := Redefined(s, func(to *Schema) error { to.Columns[0].Drop(); return nil })
	if left := l.add(drop).Desc.Indexes; len(left) != 1 || left[0].Name != "on_b" {
		t.Errorf("a dropped column leaves %+v", left)
	}
	l.add(&StreamDropped{ID: s.ID})
	if n := l.fold.now.indexNames.Len() + l.fold.now.indexIDs.Len(); n > 0 {
		t.Errorf("a dropped stream leaves %d names and ids", n)
	}
	for i := range IndexesMax {
		add(plain, fmt.Sprint("i", i), 4)
	}
	l.wantKind(add(plain, "more", 4), api.KindInvalid)
}

// The parts of an index on several columns are saved, renamed and dropped together.
func TestFoldIndexParts(t *testing.T) {
	l := newLog(t)
	l.fold.raiseTo(Version11)
	create := created("s")
	create.Schema = &Schema{Columns: []Column{{Name: "a", Type: 25, Typmod: -1}, {Name: "b", Type: 25, Typmod: -1}}}
	s := l.add(&IndexCreated{ID: l.add(create).Desc.ID, Index: Index{Name: "both", Method: BTree, Value: Expression{{Column: 4}}},
		More: Indexes{{Name: "both", Continues: true, Method: BTree, Value: Expression{{Column: 5}}}}}).Desc

	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	twin, _ := saved.now.Stream("s")
	twin.ID, twin.Name = 99, "restored"
	saved.put(&twin)
	if x := twin.Indexes; len(x) != 2 || x[0].Name != "both1" || x[1].Name != "both1" || x[0].ID == x[1].ID {
		t.Errorf("a copy of the stream has the indexes %+v", x)
	}
	drop, _ := Redefined(s, func(to *Schema) error { to.Columns[1].Drop(); return nil })
	if left := l.add(drop).Desc.Indexes; left != nil || l.fold.now.indexIDs.Len() > 0 {
		t.Errorf("a dropped column leaves %+v", left)
	}
}
