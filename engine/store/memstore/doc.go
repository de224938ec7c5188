// Package memstore is a node.Storage in memory, for tests. It passes the same conformance
// suite as package store, and tests of that package compare the two.
//
// To test it: go test ./engine/store/memstore
package memstore
