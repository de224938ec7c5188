// Package index connects the definitions of CREATE INDEX with package keys, which builds and searches indexes but knows
// no SQL.
//
//	CREATE INDEX ──Define──▶ state.Index ──Registry──▶ relation.Index, for the planner and the catalogs
//	                                            └────▶ keys.Definition, for the builder
//	relation.Lookup ──Translator──▶ keys.Filter
//
// The unique key of a table adds an index of the same kind (derived.go).
//
// An index hides no entry as long as the builder and a query agree on the value of each entry, and on that value's hash
// and rank, which is its sort key (value.go, rank.go). Everything that this agreement depends on is part of the index's
// fingerprint (registry.go).
//
// To test it: go test ./pgfront/index ./pgfront ./sqltests
package index
