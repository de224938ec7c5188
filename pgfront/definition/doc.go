// Package definition compares the definition that a statement gives to a stream or a consumer with the present one, and
// prints definitions as SQL. It changes nothing, and asks no other node.
//
//	Stated ───┐                             ┌─ CREATE OR ALTER carries them out
//	          ├─ Compare ─▶ Differences ────┼─ EXPLAIN prints them
//	Snapshot ─┤                             └─ CREATE … IF NOT EXISTS warns of them
//	          └─ Dump ────▶ Statements ──────── walle.definitions, for walle schema
//
// The rules of Compare let an older version of a program start beside a newer one. A difference is either Applied, Kept
// with a warning, or Impossible, which is an error. Drivers hide warnings, so a program would not notice that a stated
// value was ignored. If a program may rely on that value, the difference is therefore Kept only if the catalog shows
// that the statement is outdated:
//
//  1. What is not stated stays.
//  2. A former type, a former shorter retention, and a column or a NOT NULL that was dropped, are Kept. So are a few
//     differences that change no row, such as a hold that the statement would end.
//  3. A difference that no ALTER can remove is Impossible. So is a missing key or check, and a new NOT NULL: the program
//     relies on it, and only ALTER tests the existing rows. So is any other shorter retention, and a longer one that was
//     lowered since.
//
// Start at compare.go. The statements themselves are in package admin.
//
// To test it: go test ./pgfront ./sqltests
package definition
