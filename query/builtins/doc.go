// Package builtins implements the functions of SQL: scalar functions, operators, casts, set-returning functions and
// aggregates. Each subject has its own file.
//
// table.go finds an implementation by its name in PostgreSQL's catalog. call.go defines the Go signatures and the
// context of a call. statement.go defines what a function may ask of its statement. Window functions need the
// executor's partitions, and so are in package query (window_function.go).
//
// Most functions are tested by the SQL scripts of package query. To test it: go test ./query/builtins ./query
package builtins
