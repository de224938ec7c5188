// Package rowrule has the rules by which a session completes and tests a row before it is encoded: computed defaults and
// checks. The catalog stores them as text, and neither a sequencer nor a replica evaluates them.
//
//	define.go     from a statement to that text
//	describe.go   from the catalog to the relation that queries see
//	rules.go      from the relation to plans, and their evaluation
//	oids.go       a rule of all columns: a stored OID must be final
//
// To test it: go test ./pgfront/rowrule ./pgfront ./sqltests
package rowrule
