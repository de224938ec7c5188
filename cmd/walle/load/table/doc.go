// Package table reads CSV, TSV and JSON as the rows of a stream with columns. It needs no cluster.
//
// Files come from spreadsheets and from people, so the package detects the delimiter, the header, the decimal
// separator and the order of day and month. A value that has two meanings is an error, unless an option or another
// value of the file decides, and a guess never decides another. Every error names its line and column.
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
package table
