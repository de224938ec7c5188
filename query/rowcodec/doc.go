// Package rowcodec converts between the values of a stream's columns and the data of its entries.
//
// Package row has the framing of fields, and package datum the bytes of each type. This package adds what depends on
// the columns: defaults, NOT NULL, the length of the key, and the fields of columns that were added later:
//
//	a column of CREATE STREAM   null, or | value |
//	a column of ADD COLUMN      null                  the column's first default, which older rows show too
//	                            | tag |               null, if that default is something else
//	                            | tag | 1 | value |   any other value
//
// The tag is state.Column.Tag in four bytes. A field with another tag belongs to a column that the catalog has lost
// in a recovery, and counts as the default. Fields beyond the known columns are ignored.
//
// A dropped column keeps its field, but has no place among the values. widen.go has the values of widened columns.
//
// A stream without declared columns has one, data, whose value is the entry's data as it is.
//
// Start at Layout.Encode and Decoder.Decode.
//
// To test it: go test ./query/rowcodec
package rowcodec
