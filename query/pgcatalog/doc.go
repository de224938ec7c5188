// Package pgcatalog has the relations of pg_catalog and information_schema, and what names mean there.
//
// A Catalog is the database as one session sees it. lookup.go finds relations along the search path,
// system.go says which system relations have rows and makes them, object_oid.go and object_name.go
// are the reg* types. To add rows to a system relation, write a function that lists them, and name it in
// systemListers. export.go says what pg_dump sees.
package pgcatalog
