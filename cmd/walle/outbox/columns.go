package outbox

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
)

// A column belongs to the table or the stream. The type of a domain's column is the underlying one.
type column struct {
	pgconn.FieldDescription
	declared string // the type with its modifier: numeric(10,2)[]
	kind     string // without it: numeric[]
}

// systemColumns come first in every stream.
var systemColumns = []string{"entry_id", "term", "appended_at"}

// sharedKinds are the types that a stream can have, also as arrays. The reg… types are left out, because their values
// mean something only in their own database.
var sharedKinds = []string{
	"boolean", "smallint", "integer", "bigint", "real", "double precision", "numeric", "oid", "text", "character varying",
	"character", "name", `"char"`, "bytea", "date", "time without time zone", "timestamp without time zone",
	"timestamp with time zone", "interval", "json", "jsonb", "jsonpath", "uuid",
}

// textualKinds are types that also arrive unchanged in a stream column of the same type. --create still makes such
// columns text, because readers rely on that.
var textualKinds = []string{"inet", "cidr", "pg_lsn", "xid", "cid"}

// noRowsOf is a query whose result describes a table or a stream.
func noRowsOf(relation string) string { return "SELECT * FROM " + relation + " LIMIT 0" }

// lastFields runs statements, and returns the fields of the last result.
func lastFields(ctx context.Context, conn *pgx.Conn, sql string) (fields []pgconn.FieldDescription, err error) {
	results := conn.PgConn().Exec(ctx, sql)
	for results.NextResult() {
		fields = slices.Clone(results.ResultReader().FieldDescriptions())
		_, _ = results.ResultReader().Close() // results has the error too
	}
	return fields, results.Close()
}

func describe(ctx context.Context, conn *pgx.Conn, relation string) ([]column, error) {
	fields, err := lastFields(ctx, conn, noRowsOf(relation))
	if err != nil {
		return nil, err
	}
	columns := make([]column, len(fields))
	var batch pgx.Batch
	for i, f := range fields {
		columns[i].FieldDescription = f
		batch.Queue("SELECT format_type($1::oid, $2::int), format_type($1::oid, NULL)", f.DataTypeOID, f.TypeModifier).
			QueryRow(func(row pgx.Row) error { return row.Scan(&columns[i].declared, &columns[i].kind) })
	}
	return columns, conn.SendBatch(ctx, &batch).Close()
}

// beginWith runs statements that begin a transaction, and fails unless a relation still has its columns.
func beginWith(ctx context.Context, conn *pgx.Conn, begin, relation string, columns []column) error {
	fields, err := lastFields(ctx, conn, begin+"; "+noRowsOf(relation))
	if err == nil && !slices.EqualFunc(columns, fields, func(c column, f pgconn.FieldDescription) bool { return c.FieldDescription == f }) {
		return errAltered
	}
	return err
}

func (c column) element() string { return strings.TrimSuffix(c.kind, "[]") }

// isArray reports whether the column is an array. It excludes box[], whose elements are not separated by commas.
func (c column) isArray() bool { return c.element() != c.kind && c.element() != "box" }

// streamType is the type that a column of the table gets in the stream.
func (c column) streamType() string {
	switch {
	case slices.Contains(sharedKinds, c.element()):
		return c.declared
	case c.isArray():
		return "text[]"
	}
	return "text"
}

// fits reports whether each value of c either arrives unchanged in the target, or is refused. Any other target would
// round or cut values without an error.
func (c column) fits(target column) bool {
	integers := []string{"smallint", "integer", "bigint"}
	from, to := c.TypeModifier, target.TypeModifier
	switch {
	case target.declared == "text", target.declared == "character varying", target.declared == c.streamType():
		return true
	case c.kind == target.kind && slices.Contains(textualKinds, c.element()):
		return true
	case c.isArray() != target.isArray():
		return false
	case target.kind == "text[]", slices.Contains(integers, c.element()) && slices.Contains(integers, target.element()):
		return true
	case c.kind == "jsonb" && target.kind == "json", slices.Contains(integers, c.kind) && target.declared == "numeric":
		return true
	case c.kind != target.kind || !slices.Contains(sharedKinds, c.element()):
		return false
	case from < 0 || to < 0: // no modifier
		return to < 0
	case c.element() == "numeric":
		return numericScale(to) >= numericScale(from)
	}
	return to >= from && c.element() != "interval" && c.element() != "character"
}

// numericScale returns the scale in a type modifier: 11 bits with a sign, after an offset of 4.
func numericScale(modifier int32) int32 { return (modifier - 4) << 21 >> 21 }

func findColumn(columns []column, name string) (column, bool) {
	if i := slices.IndexFunc(columns, func(c column) bool { return c.Name == name }); i >= 0 {
		return columns[i], true
	}
	return column{}, false
}

func namesOf(columns []column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// typeHint tells the user how to give the stream a column that c fits. It does not suggest dropping the target, which
// would hide values that readers have not read yet.
func (c column) typeHint(stream string, target column) string {
	if rowcodec.Widens(&state.Column{Type: target.DataTypeOID, Typmod: target.TypeModifier}, datum.OID(c.DataTypeOID), c.TypeModifier) {
		return fmt.Sprintf("Change the table's type, or widen the stream's. In WALLE, run: ALTER STREAM %s ALTER COLUMN %s TYPE %s",
			quote.Name(stream), quote.Name(c.Name), c.streamType())
	}
	return fmt.Sprintf("Change the table's type to %s. Or, unless the column is the key or a consumer depends on it, "+
		"keep the old values under another name. "+
		"In WALLE, run: ALTER STREAM %s RENAME COLUMN %s TO %s; ALTER STREAM %[2]s ADD COLUMN %[3]s %[5]s",
		target.declared, quote.Name(stream), quote.Name(c.Name), quote.Name("old_"+c.Name), c.streamType())
}

// checkNames returns an error unless a stream can have the table's columns.
func (s shape) checkNames() error {
	if len(s.columns) == 1 {
		return &problem{text: fmt.Sprintf("table %s has no column but its id", s.name), hint: "Add the columns of your events."}
	}
	for _, c := range s.columns {
		if c.Name != s.id && slices.Contains(systemColumns, c.Name) {
			return &problem{text: fmt.Sprintf("column %q of table %s has the name of a system column of streams", c.Name, s.name),
				hint: fmt.Sprintf("In PostgreSQL, run: ALTER TABLE %s RENAME %s TO source_%[2]s", s.name, c.Name)}
		}
	}
	return nil
}

func columnList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote.Delimited(name)
	}
	return strings.Join(quoted, ", ")
}
