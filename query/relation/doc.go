// Package relation says what a query reads from: relations, how they are found, and the rows of a scan.
//
// Package pgfront implements Relation for streams and for the system relations, package pgcatalog for
// pg_catalog. Package query reads them, and tells them by a ScanSpec which rows and columns it needs.
package relation
