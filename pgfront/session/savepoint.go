package session

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// savepoint is a state of a transaction that ROLLBACK TO can restore.
type savepoint struct {
	name     string
	group    Group
	draft    draftSavepoint
	settings settings.Savepoint
	deferred bool
	channels int   // the number of LISTEN and UNLISTEN changes before the savepoint
	size     int64 // the memory that the savepoint was charged for
}

func SetSavepoint(_ context.Context, s *Session, stmt *sql.Savepoint) error {
	if err := s.tx.MustBeBlock("SAVEPOINT"); err != nil {
		return err
	}
	g := s.tx.group
	g.payloads = slices.Clip(g.payloads)
	p := savepoint{name: stmt.Name, group: g, settings: s.settings.Savepoint(), channels: len(s.tx.channels)}
	p.deferred = s.tx.deferred
	p.draft, p.size = s.tx.draft.savepoint()
	p.size += noteBytes + p.settings.Size() + s.tx.newRowList()
	if err := s.tx.note(s.account, p.size); err != nil {
		return err
	}
	s.tx.savepoints = append(s.tx.savepoints, p)
	return nil
}

// newRowList returns the size of the group's list of rows, unless the last savepoint keeps the same list alive.
func (t *Transaction) newRowList() int64 {
	const sliceBytes = 24
	rows := t.group.payloads
	if n := len(t.savepoints); n > 0 && len(rows) > 0 {
		if last := t.savepoints[n-1].group.payloads; len(last) > 0 && &last[0] == &rows[0] {
			return 0
		}
	}
	return sliceBytes * int64(cap(rows))
}

// keepSavepoints forgets all savepoints but the first n.
func (t *Transaction) keepSavepoints(a *memory.Account, n int) {
	for _, p := range t.savepoints[n:] {
		_ = t.note(a, -p.size) // a smaller size is never refused
	}
	t.savepoints = slices.Delete(t.savepoints, n, len(t.savepoints))
	if n == 0 && t.draft != nil {
		t.draft.tables.undo = nil
	}
}

// findSavepoint returns the index of the latest savepoint with that name.
func (t *Transaction) findSavepoint(name string) (int, error) {
	for i, p := range slices.Backward(t.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, &pgerror.Error{Code: pgerrcode.InvalidSavepointSpecification, Message: fmt.Sprintf("savepoint \"%s\" does not exist", name)}
}

func ReleaseSavepoint(_ context.Context, s *Session, stmt *sql.ReleaseSavepoint) error {
	if err := s.tx.MustBeBlock("RELEASE SAVEPOINT"); err != nil {
		return err
	}
	i, err := s.tx.findSavepoint(stmt.Name)
	if err != nil {
		return err
	}
	s.tx.keepSavepoints(s.account, i)
	s.portals.ReleaseSavepoint(i)
	return nil
}

// RollbackTo drops the rows and the changes of tables that came after a savepoint. A failed transaction becomes usable
// again.
func RollbackTo(_ context.Context, s *Session, stmt *sql.RollbackTo) error {
	if err := s.tx.MustBeBlock("ROLLBACK TO SAVEPOINT"); err != nil {
		return err
	}
	i, err := s.tx.findSavepoint(stmt.Name)
	if err != nil {
		return err
	}
	p := s.tx.savepoints[i]
	s.tx.keepSavepoints(s.account, i+1)
	s.portals.RollbackTo(i)
	if p.draft.changes.View == nil {
		s.tx.dropDraft()
	} else {
		s.tx.draft.rollbackTo(p.draft)
	}
	s.tx.group.rollbackTo(p.group)
	if p.group.Empty() {
		s.shared.marks.end()
	}
	s.tx.failed, s.tx.channels = false, s.tx.channels[:p.channels]
	s.tx.deferred = p.deferred
	s.settings.RollbackTo(p.settings)
	return nil
}
