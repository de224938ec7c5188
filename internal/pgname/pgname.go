// Package pgname makes the names that PostgreSQL derives from those of a table and a column.
//
// It has no tests of its own. To test it: go test ./sqltests
package pgname

import "unicode/utf8"

// MaxLen is how long a name may be, in bytes.
const MaxLen = 63

// SequenceSuffix ends the name of a sequence.
const SequenceSuffix = "_seq"

// Cut shortens a name to at most n bytes, without splitting a character.
func Cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// Derive joins the names of a table and a column, and a suffix. It cuts the longer name first.
func Derive(table, column, suffix string) string {
	room := MaxLen - len("_") - len(suffix)
	forColumn := min(len(column), max(room/2, room-len(table)))
	return Cut(table, room-forColumn) + "_" + Cut(column, forColumn) + suffix
}

// PrimaryKey names the primary key of a table.
func PrimaryKey(table string) string {
	const suffix = "_pkey"
	return Cut(table, MaxLen-len(suffix)) + suffix
}

// Unique returns the default name of a UNIQUE constraint on a column.
func Unique(table, column string) string { return Derive(table, column, "_key") }
