// Package copyformat reads and writes the rows of COPY in its formats: text, csv, binary and lines.
// It works on bytes alone:
//
//	Decoder   makes the input UTF-8
//	Reader    cuts it into rows, and rows into fields
//	Place     says where in the input an error is
//	Writer    writes fields as a line
//
// Input may arrive in pieces of any size. The rows, and the errors, are the same.
//
// To test it: go test ./query/copyformat
package copyformat
