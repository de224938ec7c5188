package outbox

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/quote"
)

// A shape is what PostgreSQL's catalog says about the outbox table.
type shape struct {
	schema, name, state string   // the table's schema, the table and its state table, all quoted for SQL
	role                string   // the session's role, also quoted
	id                  string   // the column that orders the rows
	always              bool     // the id column is GENERATED ALWAYS
	sequence            sequence // the sequence of the id column
	columns             []column
}

const (
	stateSuffix  = "_walle"
	maxNameBytes = 63
)

const tableQuery = `
SELECT nspname, relname, current_user,
	has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'DELETE'), row_security_active(c.oid)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass($1)`

// inspect returns the shape of a table. It fails if the table cannot be an outbox.
func inspect(ctx context.Context, conn *pgx.Conn, given string) (s shape, err error) {
	var schema, name, role string
	var allowed, filtered bool
	err = conn.QueryRow(ctx, tableQuery, given).Scan(&schema, &name, &role, &allowed, &filtered)
	s.schema, s.role = quote.Name(schema), quote.Name(role)
	s.name, s.state = s.schema+"."+quote.Name(name), s.schema+"."+quote.Name(name+stateSuffix)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return s, &problem{text: fmt.Sprintf("table %s does not exist", given),
			hint: "Check the database in --from. Write the name as in SQL, with its schema unless that is in the search_path."}
	case err != nil:
		return s, err
	case len(name+stateSuffix) > maxNameBytes:
		return s, &problem{text: fmt.Sprintf("the name of table %s leaves no room for the suffix of its state table", s.name),
			hint: fmt.Sprintf("Give it a name of at most %d bytes.", maxNameBytes-len(stateSuffix))}
	case !allowed:
		return s, &problem{text: fmt.Sprintf("role %s may not read and delete the rows of table %s", s.role, s.name),
			hint: fmt.Sprintf("In PostgreSQL, run: GRANT SELECT, DELETE ON %s TO %s", s.name, s.role)}
	case filtered:
		return s, s.errRowSecurity(s.name)
	}
	if err := checkFamily(ctx, conn, s.name); err != nil {
		return s, err
	}
	if s.columns, err = describe(ctx, conn, s.name); err != nil {
		return s, err
	}
	if err := s.findID(ctx, conn); err != nil {
		return s, err
	}
	return s, s.checkReplicaIdentity(ctx, conn)
}

func (s shape) errRowSecurity(table string) error {
	return &problem{text: fmt.Sprintf("row-level security applies to role %s on table %s", s.role, table),
		detail: "A policy could hide rows, which would then arrive late or never.",
		hint:   fmt.Sprintf("Disable it for this table, or exempt the role as a superuser. In PostgreSQL, run: ALTER ROLE %s BYPASSRLS", s.role)}
}
