// Package pgdata is PostgreSQL 15's own catalog of types, functions, operators and casts, as
// dumped by dump.sh. Which overload a call means is decided from here exactly as PostgreSQL
// decides it, and an overload that has no implementation is refused by name.
//
// Table has the tables of pg_catalog themselves, for queries over them; Load has what the
// analyzer looks up, indexed.
//
// The data files come from PostgreSQL, and are under its licence: see LICENSE in this directory.
//
// To test it: go test ./query/pgdata
package pgdata
