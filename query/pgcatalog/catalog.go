package pgcatalog

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// These types of package datum are used throughout this package.
type (
	Value = datum.Value
	OID   = datum.OID
)

// Catalog is the database as a session sees it: its relations, and what names mean.
type Catalog struct {
	Resolver relation.Resolver // nil for no relations but those of the system
	Session  Session           // nil where there is none, as in tests

	withoutOptions bool // set for a scan of pg_class that does not read reloptions, which is slow to compute
}
