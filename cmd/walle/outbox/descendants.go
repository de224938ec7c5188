package outbox

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/quote"
)

// A DELETE on the outbox also deletes from its partitions and from the tables that inherit from it, at any depth. So
// each of these descendants has to pass the same checks as the outbox itself.

// withFamily begins a query about table $1 and its descendants. The fragments below are subqueries of such a query.
//
// The descendants pass through an array, because the planner assumes that an array is short. Without the array, any
// table with many partitions would raise the planner's estimate, and each poll would read all foreign keys.
const withFamily = `WITH RECURSIVE tree (node) AS (
		SELECT to_regclass($1) UNION SELECT inhrelid::regclass FROM pg_inherits JOIN tree ON inhparent = node),
	family (member) AS (SELECT unnest(ARRAY(TABLE tree))) `

const (
	unloggedMembers = `SELECT member::text, '' FROM family JOIN pg_class ON oid = member
		WHERE relkind NOT IN ('r', 'p') OR relpersistence <> 'p'`

	// referrers finds foreign keys by their triggers, because pg_constraint has no index on confrelid.
	referrers = `SELECT member::text, conrelid::regclass::text FROM family JOIN pg_trigger ON tgrelid = member
		JOIN pg_constraint c ON c.oid = tgconstraint AND confrelid = member`

	extraColumns = `SELECT member::text, attname::text FROM family JOIN pg_attribute ON attrelid = member
		WHERE member <> to_regclass($1) AND attnum > 0 AND NOT attisdropped
			AND attname NOT IN (SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1))`

	// With publish_via_partition_root, a publication lists only an ancestor of a partition.
	unidentifiedMembers = `SELECT member::text, pubname::text, relname || '_identity' FROM family JOIN pg_class c ON c.oid = member,
			pg_publication p, pg_get_publication_tables(pubname::text) AS published
		WHERE relkind = 'r' AND relreplident <> 'f' AND pubdelete
			AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = member AND indisvalid AND indimmediate
				AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)
			AND (published.relid = member OR published.relid IN (SELECT pg_partition_ancestors(member)))`

	// losesNothing is checked for each batch, since a migration may add a table or a key while the relay runs.
	losesNothing = "NOT EXISTS (" + referrers + ") AND NOT EXISTS (" + extraColumns + ")"
)

// familyFlaws are queries that must return no rows. Each returns a table and a second name, which are used in the text
// and the hint.
var familyFlaws = []struct{ query, text, hint string }{
	{unloggedMembers, "%[1]s is not a logged table", "Make %[1]s an ordinary table, whose rows survive a crash."},
	{referrers, "table %[2]s has a foreign key to table %[1]s, whose rows the relay would delete",
		"Use a separate table as the outbox, and let a trigger on %[1]s write into it."},
	{extraColumns, "table %[1]s inherits from the outbox, and its column %[2]q would be deleted without being sent",
		"Add the column to the outbox and the stream, or detach the table with ALTER TABLE %[1]s NO INHERIT."},
}

// checkFamily returns a problem if deleting the rows of a table would lose more than the relay sends.
func checkFamily(ctx context.Context, conn *pgx.Conn, table string) error {
	for _, flaw := range familyFlaws {
		rows, _ := conn.Query(ctx, withFamily+flaw.query+" ORDER BY 1, 2 LIMIT 1", table) // ForEachRow returns the error
		var member, other string
		_, err := pgx.ForEachRow(rows, []any{&member, &other}, func() error {
			return &problem{text: fmt.Sprintf(flaw.text, member, other), hint: fmt.Sprintf(flaw.hint, member, other)}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkReplicaIdentity returns a problem if a publication keeps rows from being deleted. The hint uses an index, because
// PostgreSQL 18 refuses a DELETE under REPLICA IDENTITY FULL if the table has a generated column that is not published.
func (s shape) checkReplicaIdentity(ctx context.Context, conn *pgx.Conn) error {
	rows, _ := conn.Query(ctx, withFamily+unidentifiedMembers+" ORDER BY 1, 2 LIMIT 1", s.name) // ForEachRow returns the error
	var member, publication, index string
	_, err := pgx.ForEachRow(rows, []any{&member, &publication, &index}, func() error {
		return &problem{
			text: fmt.Sprintf("table %s has no replica identity, so publication %q keeps its rows from being deleted", member, publication),
			hint: fmt.Sprintf("Take it out of the publication, or give it one. In PostgreSQL, run: "+
				"CREATE UNIQUE INDEX %[1]s ON %[2]s (%[3]s); ALTER TABLE %[2]s ALTER %[3]s SET NOT NULL, REPLICA IDENTITY USING INDEX %[1]s",
				quote.Name(index), member, quote.Name(s.id)),
		}
	})
	return err
}
