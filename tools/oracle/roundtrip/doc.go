// Package roundtrip checks on the real program that every value comes out as it went in. Other tests try each feature
// alone; this one tries them together.
//
//	create a relation ─→ append rows by a way in ─→ read all rows by some ways out
//	                       ↑                  │
//	                       └─ change columns ←┘
//
// A way in is one method of writing rows, and a way out one of reading them. A Case chooses these from a seed. Its rows
// differ in every value, so a value from another row or column is noticed. The generator writes values as PostgreSQL
// prints them, and a model of the relation keeps them: nothing that is expected comes from WALLE or its code, and a
// test checks the generator against PostgreSQL. The one exception is a counter (a serial column), which may leave gaps.
// Its numbers are read from WALLE once. They must increase, and must then be the same on every way out.
//
// Each dimension of a case has a list of choices. listed_test.go compares the lists of types, statement forms and sizes
// with WALLE's code.
//
//	relations  kinds.go; relation.go is the model, batch.go adds rows to it, and changes.go alters it
//	types      types.go; values.go, arrays.go, binary.go and json.go have the forms of their values
//	ways in    insert.go, casts.go and copy.go, which frames.go sends; in_programs.go
//	sizes      sizes.go
//	ways out   out_sql.go, out_programs.go
//
// cases.go combines them, trip.go runs one case, and compare.go judges it. site.go has the servers.
//
// To test it: go test ./tools/oracle/roundtrip
package roundtrip
