// Package overload resolves a call to a function, an operator or a cast, as PostgreSQL does. It chooses among the
// signatures of package pgdata, by the types of the arguments alone.
//
// function.go and operator.go list the candidates, and candidate.go chooses among them. polymorphic.go replaces
// anyelement and similar types with concrete ones. cast.go decides which conversions exist.
//
// To test it: go test ./query/overload
package overload

import "github.com/walle-log/walle/query/datum"

// OID is an alias for brevity.
type OID = datum.OID
