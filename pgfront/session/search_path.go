package session

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// All streams are in schema public. If a session leaves public out of its search_path, as a tenant or a test may, its
// unqualified names refer to another schema. So such names must neither find nor create a stream.

// checkOnPath returns 42P01 if a name has no schema, and search_path does not lead to the stream of that name.
func (q *QuerySession) checkOnPath(stmt sql.Statement, n sql.Name) error {
	if n.Schema != "" || !q.IsGiven("search_path") && !strings.HasPrefix(n.Name, "pg_") {
		return nil
	}
	catalog := pgcatalog.Catalog{Session: q, Resolver: &Resolver{session: q.session}}
	for _, schema := range catalog.SearchPath() {
		if schema == SchemaPublic {
			return nil
		}
		if catalog.Relation(schema, n.Name) != nil {
			return ErrNoRelation(stmt, n).WithDetail("In search_path, %s.%s comes before schema public.", schema, quote.Name(n.Name)).
				WithHint("Write public.%s.", quote.Name(n.Name))
		}
	}
	return explainOffPath(ErrNoRelation(stmt, n), n)
}

// checkCreatesOnPath returns 3F000 if the name of a new stream has no schema, and search_path lacks public.
func (q *QuerySession) checkCreatesOnPath(stmt sql.Statement, n sql.Name) error {
	if n.Schema != "" || slices.Contains(pgcatalog.Catalog{Session: q}.ExplicitPath(), SchemaPublic) {
		return nil
	}
	return explainOffPath(&pgerror.Error{Code: pgerrcode.InvalidSchemaName, Message: "no schema has been selected to create in",
		Position: stmt.Position(n.Location)}, n)
}

func explainOffPath(err *pgerror.Error, n sql.Name) error {
	return err.WithDetail("All streams and tables are in schema public, which is not in search_path.").
		WithHint("Write public.%s, or put public into search_path.", quote.Name(n.Name))
}
