// Package overload finds the function, the operator or the cast that a call means, as PostgreSQL does:
// among the signatures of package pgdata, by the types of the arguments alone.
//
// function.go and operator.go list the candidates, candidate.go chooses among them, polymorphic.go puts
// types in the place of anyelement and its like, cast.go says which type becomes which.
package overload

import "github.com/walle-log/walle/query/datum"

// OID is the type that is named most here.
type OID = datum.OID
