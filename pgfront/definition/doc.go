// Package definition compares the definition that a statement gives to a stream or a consumer with the present one, and
// prints definitions as SQL. It changes nothing, and asks no other node.
//
//	Stated ───┐                             ┌─ CREATE OR ALTER carries them out
//	          ├─ Compare ─▶ Differences ────┼─ EXPLAIN prints them
//	Snapshot ─┤                             └─ CREATE … IF NOT EXISTS warns of them
//	          └─ Dump ────▶ Statements ──────── walle.definitions, for walle schema
//
// The rules of Compare let two versions of a program state their definitions in any order:
//
//  1. What is not stated stays.
//  2. A difference that could lose entries, or undo a change of the other version, is Kept.
//  3. A difference that no ALTER can remove is Impossible. So is a new key, check or NOT NULL: the program relies on it,
//     and only ALTER tests the existing rows.
//
// Start at compare.go. The statements themselves are in package admin.
package definition
