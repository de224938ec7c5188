// Package relation defines the interfaces through which a query reads its data: relations, the resolver that finds
// them, and the rows of a scan.
//
// Package pgfront implements Relation for streams and for the system relations, and package pgcatalog implements it
// for pg_catalog. Package query reads the relations, and passes a ScanSpec that says which rows and columns it needs.
//
// The package has no tests of its own. To test it: go test ./query
package relation
