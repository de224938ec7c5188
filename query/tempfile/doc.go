// Package tempfile stores the rows that a statement cannot keep in memory. A Space is the directory that all
// statements share. A File is the temporary file of one statement, and a RowFile is one list of rows within a File.
//
// To test it: go test ./query/tempfile
package tempfile
