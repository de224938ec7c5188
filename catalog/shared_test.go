package catalog

import (
	"errors"
	"testing"
)

// A node that starts from its saved fold must know that a stream is shared, which column has the versions, and
// that its key is unique.
func TestFoldShared(t *testing.T) {
	l := newLog(t)
	l.add(&versionRaised{})
	create := created("s")
	create.Shared = true
	create.Schema = &Schema{Key: 1, Version: 2, Unique: PrimaryKey, Columns: []Column{{Name: "cart"}, {Name: "version"}}}
	id := l.add(create).desc.ID
	l.add(&columnsAltered{ID: id, Add: []Column{{Name: "note", Tag: 7}}})
	renamed := l.add(&columnsAltered{ID: id, Rename: ColumnRename{"version", "v"}})
	if e, ok := errors.AsType[*ColumnError](renamed.err); !ok || e.Problem != ColumnReserved {
		t.Errorf("renaming the version: %v", renamed.err)
	}
	saved, err := decodeFold(l.fold.encode())
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := saved.now.Stream("s"); !d.Shared || d.Schema.Version != 2 || d.Schema.Unique != PrimaryKey ||
		len(d.Schema.Columns) != 3 {
		t.Errorf("the saved stream is %+v with %+v", d, d.Schema)
	}
}
