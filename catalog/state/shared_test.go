package state

import (
	"errors"
	"testing"
)

// A node that starts from its saved fold must know that a stream is shared, which column has the versions, and
// that its key is unique.
func TestFoldShared(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	create := created("s")
	create.Shared = true
	create.Schema = &Schema{Key: 1, Version: 2, Unique: PrimaryKey, Columns: []Column{{Name: "cart"}, {Name: "version"}}}
	id := l.add(create).Desc.ID
	l.add(&ColumnsAltered{ID: id, Add: []Column{{Name: "note", Tag: 7}}})
	renamed := l.add(&ColumnsAltered{ID: id, Rename: ColumnRename{"version", "v"}})
	if e, ok := errors.AsType[*ColumnError](renamed.Err); !ok || e.Problem != ColumnReserved {
		t.Errorf("renaming the version: %v", renamed.Err)
	}
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := saved.now.Stream("s"); !d.Shared || d.Schema.Version != 2 || d.Schema.Unique != PrimaryKey ||
		len(d.Schema.Columns) != 3 {
		t.Errorf("the saved stream is %+v with %+v", d, d.Schema)
	}
}
