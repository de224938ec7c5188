// Package encode converts between the server's values and the bytes that a client sends and reads. The type Text
// converts strings from and to the client's encoding, and the type Rows encodes the rows of results. The package owns
// no state other than that encoding, and knows no session.
//
// To test it: go test ./pgfront ./sqltests
package encode
