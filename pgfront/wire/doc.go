// Package wire frames the PostgreSQL protocol, version 3: it cuts what a client sends into messages, and puts the
// server's messages into few writes. Package pgproto3 encodes and decodes the contents of most messages.
//
// A length is checked before anything is allocated for it. Before the client is
// authenticated, the limit is small. A message that is still arriving costs as much
// memory as has arrived, not as much as its length says.
//
// To test it: go test ./pgfront/wire
package wire
