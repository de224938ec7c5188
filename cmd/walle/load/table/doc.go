// Package table reads CSV, TSV and JSON as the rows of a stream with columns. It needs no cluster.
//
// Files come from spreadsheets and from people, so the package detects the delimiter, the header, the decimal
// separator and the order of day and month. An ambiguous value is an error, unless an option or another value in the
// file resolves it. One guess is never used to justify another. Every error names its line and column.
//
//	lines.go                        text → lines
//	elements.go                     a JSON array → lines
//	file.go, header*.go, json.go    lines → records: values with the names that the file gives them
//	quotes.go, title.go, width.go   doubts about which lines are rows, and where their fields end
//	totals.go, amount.go            doubts about rows of sums
//	escapes.go                      doubts about backslashes
//	order.go                        exports that run backwards
//	tally.go                        what has become of each line
//	fields.go                       records → the generated columns that a load gives
//	design.go                       records → the columns of a new stream
//	convert.go, value.go            records → rows in PostgreSQL's binary form
//	notation.go                     which way a file writes its numbers and dates
//	century.go                      years of two digits
//
// A doubt is a sign that the file can be read in two ways. It is an error unless a later line or an option settles it.
//
// To test it: go test ./cmd/walle/load/...
package table
