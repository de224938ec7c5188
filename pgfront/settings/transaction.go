package settings

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
)

// Begin starts a transaction block with the modes that BEGIN asks for.
func (s *Session) Begin(m sql.TransactionModes) error {
	s.inBlock, s.modes.readOnly = true, s.readOnly
	return s.setModes(m)
}

// RunSetTransaction runs SET TRANSACTION and SET SESSION CHARACTERISTICS.
func (s *Session) RunSetTransaction(stmt *sql.SetTransaction) error {
	if !stmt.Session {
		return s.setModes(stmt.Modes)
	}
	if stmt.Modes.Isolation != "" {
		if _, err := s.set("default_transaction_isolation", stmt.Modes.Isolation, false); err != nil {
			return err
		}
	}
	if stmt.Modes.ReadOnly != nil {
		if _, err := s.set("default_transaction_read_only", OnOff(*stmt.Modes.ReadOnly), false); err != nil {
			return err
		}
	}
	if stmt.Modes.Deferrable != nil {
		if _, err := s.set("default_transaction_deferrable", OnOff(*stmt.Modes.Deferrable), false); err != nil {
			return err
		}
	}
	return nil
}

// setModes takes what BEGIN and SET TRANSACTION ask for. Every level of
// isolation is served: a transaction reads what is committed, and its appends
// are exclusive.
func (s *Session) setModes(m sql.TransactionModes) error {
	if m.ReadOnly != nil {
		if *m.ReadOnly && s.owner.HasAppended() {
			return &pgerror.Error{
				Code:    pgerrcode.ActiveSQLTransaction,
				Message: "transaction read-only mode must be set before any append",
			}
		}
		s.modes.readOnly = *m.ReadOnly
	}
	if m.Isolation != "" {
		s.modes.isolation = m.Isolation
	}
	if m.Deferrable != nil {
		_, err := s.set("transaction_deferrable", OnOff(*m.Deferrable), true)
		return err
	}
	return nil
}

// EndTransaction ends SET LOCAL, and takes back what a transaction has SET if it is rolled back.
func (s *Session) EndTransaction(rollback bool) {
	if rollback && s.before != nil {
		s.change(*s.before)
	}
	s.before, s.inBlock, s.modes = nil, false, modes{}
	if len(s.values.local) > 0 {
		v := s.values
		v.local = nil
		s.change(v)
	}
}

// Chain ends a transaction block, and begins another one with the same modes.
func (s *Session) Chain(rollback bool) {
	was := s.modes
	s.EndTransaction(rollback)
	s.inBlock, s.modes = true, was
}

// Savepoint returns what RollbackTo goes back to.
func (s *Session) Savepoint() Values { return s.values }

// RollbackTo takes back what was set after a savepoint.
func (s *Session) RollbackTo(savepoint Values) { s.change(savepoint) }
