package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// The catalog has no transactions, but most tools create their tables in one. So a block accepts the statements that only
// add to a table. They take effect at once, and a rollback warns of them. A statement that drops or renames something is
// also refused in a query of several statements, which PostgreSQL would roll back as a whole.

func createsTable(stmt *sql.CreateStream) bool { return stmt.Table && !stmt.OrAlter }
func altersTable(stmt *sql.AlterStream) bool   { return stmt.Table }

func createTable(ctx context.Context, s *session, stmt *sql.CreateStream) error {
	return changeAtOnce(s, stmt, stmt.Stream, func() error { return admin.CreateStream(ctx, adminSession{s}, stmt) })
}

func alterTable(ctx context.Context, s *session, stmt *sql.AlterStream) error {
	var verbs []sql.ColumnVerb
	adds, removes, tightens := false, false, false
	switch action := stmt.Action.(type) {
	case sql.AddColumns:
		adds = true
	case sql.SetOptions:
		adds = len(action.Options) == 0 // it had only PostgreSQL's storage parameters
	case sql.ResetOptions:
		adds = len(action.Options) == 0
	case sql.RenameStream, sql.RenameColumn:
		removes = true
	case sql.AlterColumns:
		for _, a := range action.Actions {
			verbs = append(verbs, a.Verb)
		}
		tightens = slices.ContainsFunc(action.Actions, func(a sql.ColumnAction) bool { return tightensTable(s, stmt.Stream, a) })
		removes = slices.Contains(verbs, sql.DropColumn) || slices.Contains(verbs, sql.DropCheck)
		adds = !removes && !slices.Contains(verbs, sql.DropNotNull) && !slices.Contains(verbs, sql.SetType)
	}
	if (s.tx.block && !adds) || (s.inAnyBlock() && removes) {
		return errCannotRollBack(stmt)
	}
	if tightens {
		return errOwnRows
	}
	if slices.Contains(verbs, sql.AddCheck) && s.tx.group.hasRowsOf(stmt.Stream.Name) {
		return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot add a check in a transaction that has inserted into the table").
			WithHint("Add the check before the rows, or after COMMIT.")
	}
	return changeAtOnce(s, stmt, stmt.Stream, func() error { return admin.AlterStream(ctx, adminSession{s}, stmt) })
}

// tightensTable reports whether an action needs an empty table, into which the transaction has inserted.
func tightensTable(s *session, table sql.Name, a sql.ColumnAction) bool {
	if !a.Tightens() || !s.tx.group.hasRowsOf(table.Name) {
		return false
	}
	schema := s.tx.group.desc().Schema
	_, hasKey := schema.KeyNamed(a.Key.Name)
	i := schema.Index(a.Name)
	return schema.IsTable() && !hasKey && (i < 0 || (a.Verb == sql.SetNotNull && !schema.Columns[i].NotNull))
}

var errOwnRows = pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot add a unique key or NOT NULL in a transaction that has inserted into the table").
	WithHint("Add it before the first row.")

func dropTable(ctx context.Context, s *session, stmt *sql.DropTable) error {
	var refusal error
	if s.inAnyBlock() {
		refusal = errCannotRollBack(stmt)
	}
	return admin.DropTable(ctx, adminSession{s}, stmt, refusal)
}

func createIndex(ctx context.Context, s *session, stmt *sql.CreateIndex) error {
	if stmt.Unique != nil && tightensTable(s, stmt.Stream, sql.ColumnAction{Verb: sql.AddKey, Key: *stmt.Unique}) {
		return errOwnRows
	}
	if s.tx.block {
		d, err := adminSession{s}.FindStream(ctx, stmt, stmt.Stream, 0)
		if err != nil {
			return err
		}
		if !d.Schema.IsTable() {
			return errCannotRollBack(stmt)
		}
	}
	return changeAtOnce(s, stmt, stmt.Stream, func() error { return admin.CreateIndex(ctx, adminSession{s}, stmt) })
}

func dropIndex(ctx context.Context, s *session, stmt *sql.DropIndex) error {
	for _, name := range stmt.Indexes {
		if d, _ := s.server.cfg.Catalog.Snapshot().StreamOfIndex(name.Name); s.inAnyBlock() && d.Schema.IsTable() && s.access.Sees(&d) {
			return errCannotRollBack(stmt)
		}
	}
	return admin.DropIndex(ctx, adminSession{s}, stmt)
}

func errCannotRollBack(stmt sql.Statement) error {
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "%s cannot run inside a transaction block", stmt.Tag()).
		WithDetail("No rollback could undo it.").WithHint("Send it as a query of its own, with autocommit.")
}

// changeAtOnce runs a statement, and notes for a rollback whether that has changed a table.
func changeAtOnce(s *session, stmt sql.Statement, table sql.Name, run func() error) error {
	before, _ := s.server.cfg.Catalog.Snapshot().Stream(table.Name)
	if err := run(); err != nil {
		return err
	}
	after, _ := s.server.cfg.Catalog.Snapshot().Stream(table.Name)
	same := after.Schema.Equal(before.Schema) && after.Options == before.Options && after.Indexes.Sum() == before.Indexes.Sum()
	if !same && after.Schema.IsTable() && s.inAnyBlock() {
		s.tx.lasting = append(s.tx.lasting, fmt.Sprintf("%s for \"%s\"", stmt.Tag(), table.Name))
	}
	return nil
}

// warnLasting is called when a transaction goes back to where it had made n lasting changes.
func warnLasting(s *session, n int) {
	if stay := s.tx.lasting[n:]; len(stay) > 0 {
		s.out.notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the rollback does not undo changes of tables").
			WithDetail("These have taken effect: %s.", strings.Join(stay, ", ")).
			WithHint("Before you repeat the transaction, undo them, or add IF NOT EXISTS."))
	}
	s.tx.lasting = s.tx.lasting[:n]
}
