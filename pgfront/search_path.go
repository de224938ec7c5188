package pgfront

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/pgcatalog"
	"github.com/walle-log/walle/pgfront/sql"
)

// Queries look names up along search_path. All other statements take a name without a schema for one in public, which
// released programs rely on. But a program that sets search_path to keep away from public, such as a test suite, must
// not change its tables unawares. So these statements warn, and package admin refuses to drop such a table.

// isOffPath reports whether a name lacks a schema, and a query would not take it for the stream of that name.
func (q *querySession) isOffPath(n sql.Name) bool {
	if n.Schema != "" || !q.IsGiven("search_path") && !strings.HasPrefix(n.Name, "pg_") {
		return false
	}
	catalog := pgcatalog.Catalog{Session: q, Resolver: &resolver{session: q.session}}
	for _, schema := range catalog.SearchPath() {
		if schema == schemaPublic {
			return false
		}
		if catalog.Relation(schema, n.Name) != nil {
			break
		}
	}
	return true
}

// offPathUse is what a session is warned of only once: a leader repeats its RENEW all the time.
type offPathUse struct{ tag, name string }

// offPathUsesMax bounds the memory for them.
const offPathUsesMax = 100

// warnIfOffPath warns of a name for which isOffPath holds.
func (q *querySession) warnIfOffPath(stmt sql.Statement, n sql.Name) {
	if !q.isOffPath(n) {
		return
	}
	use := offPathUse{stmt.Tag(), n.Name}
	if q.offPath[use] {
		return
	}
	if q.offPath == nil || len(q.offPath) == offPathUsesMax {
		q.offPath = make(map[offPathUse]bool)
	}
	use.name = strings.Clone(use.name) // it may be part of a long statement
	q.offPath[use] = true
	full := schemaPublic + "." + quote.Name(n.Name)
	q.session.hazards.Warn(hazard.OffPath,
		pgerror.Newf(pgerrcode.Warning, "%s uses %s, which search_path hides from queries", use.tag, full).
			WithDetail("All streams and tables are in schema public.").
			WithHint("Write %s, or put public into search_path.", full))
}
