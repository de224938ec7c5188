// Package encode converts between the server's values and what a client sends and reads: Text for strings in the client's
// encoding, and Rows for the rows of results. It owns no state but that encoding, and knows no session.
//
// To test it: go test ./pgfront ./sqltests
package encode
