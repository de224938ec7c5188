package state

import (
	"testing"

	"github.com/walle-log/walle/engine/api"
)

// Single statements race too. The fold refuses the second name only from Version13 on, since release 0.10 accepts it.
func TestFoldRelationNames(t *testing.T) {
	table := func(name, column string) *StreamCreated {
		c := created(name)
		c.Shared, c.Schema = true, &Schema{Table: true, Columns: []Column{{Name: column, Type: 23, Typmod: -1}}, Counter: &Counter{Column: 1, Start: 1}}
		return c
	}
	index := func(d Desc, name string) Change {
		return &IndexCreated{ID: d.ID, Index: Index{Name: name, Method: BTree, Value: Expression{{Column: 1}}}}
	}
	for name, change := range map[string]func(Desc) Change{
		"table":   func(Desc) Change { return table("x", "n") },
		"counter": func(Desc) Change { return table("a", "b_c") },
		"rename":  func(d Desc) Change { return &StreamAltered{ID: d.ID, Name: "x"} },
		"index":   func(d Desc) Change { return index(d, "plain") },
		"key": func(d Desc) Change {
			ch, _ := Redefined(d, func(s *Schema) error {
				s.Keys = []UniqueKey{{Name: "plain", Columns: []int{1}, Constraint: Unique}}
				return nil
			})
			return ch
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, version := range []ClusterVersion{Version12, Version13} {
				l := newLog(t)
				l.fold.raiseTo(version)
				l.add(index(l.add(created("plain")).Desc, "x"))
				if out := l.add(change(l.add(table("a_b", "c")).Desc)); version == Version13 {
					l.wantKind(out, api.KindExists)
				} else if out.Err != nil {
					t.Errorf("version %d refuses it: %v", version, out.Err)
				}
			}
		})
	}
}
