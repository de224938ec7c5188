package state

import (
	"errors"
	"fmt"
	"testing"
)

// No statement may make a list of names longer than its limit, and each may go up to it.
func TestListLimits(t *testing.T) {
	names := func(n int) (list []string) {
		for i := range n {
			list = append(list, fmt.Sprint("n", i))
		}
		return list
	}
	schema := &Schema{Columns: []Column{{Name: "a"}}}
	for name, c := range map[string]struct {
		most int
		try  func(n int) error
	}{
		"awaited":        {AwaitedMax, func(n int) error { return Inheritance{Awaited: names(n)}.Check(schema) }},
		"former columns": {FormerNamesMax, func(n int) error { return Inheritance{FormerColumns: make([]FormerColumn, n)}.Check(schema) }},
		"column renames": {RenamesMax, func(n int) error { return MayRenameColumn(Desc{FormerColumns: make([]FormerColumn, n-1)}) }},
		"stream renames": {RenamesMax, func(n int) error {
			l := newLog(t)
			l.add(&VersionRaised{})
			s := l.add(created("s")).Desc
			l.consume("c", Consumer{Stream: s.ID, FormerNames: names(n - 1)})
			return l.fold.now.MayRename(s)
		}},
	} {
		if err := c.try(c.most); err != nil {
			t.Errorf("%s at the limit: %v", name, err)
		}
		if _, refused := errors.AsType[*ListError](c.try(c.most + 1)); !refused {
			t.Errorf("%s has no limit", name)
		}
	}
}
