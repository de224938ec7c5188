// Package wire tests that the calls between nodes keep their bytes, so that two releases can run in one cluster.
// testdata/calls has a request and an answer of every method that the program declares with package rpc. Those bytes
// are what earlier programs send, so never change them. The lines below them show the values that this program decodes.
//
// For a new method, add a record with its bytes, let -rewrite fill in the values, and read them.
//
// To test it: go test ./server/wire
package wire
