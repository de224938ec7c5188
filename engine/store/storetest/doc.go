// Package storetest is a conformance suite for implementations of node.Storage: Run. Log
// makes entries for tests, and Dump prints the content of a storage.
//
// To test it: go test ./engine/store/memstore ./engine/store
package storetest
