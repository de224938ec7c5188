// Package pgcatalog implements the relations of pg_catalog and information_schema, and resolves the names of objects.
//
// A Catalog is the database as one session sees it. lookup.go finds relations along the search path. system.go lists
// the system relations that have rows, and builds them. object_oid.go and object_name.go implement the reg* types.
// export.go decides what pg_dump sees.
//
// A lister is a function that returns the rows of one system relation. To add rows to a system relation, write a
// lister and register it in systemListers.
//
// To test it: go test ./query/pgcatalog ./query
package pgcatalog
