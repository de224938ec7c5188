// Package api has the engine's error type, and the plain values that the engine shares with the catalog's state.
//
// It does not depend on the store, so catalog/state and its users compile and link without Pebble. Code that uses an
// engine anyway names these types through their aliases in package engine.
//
// To test it: go test ./engine ./catalog/state
package api
