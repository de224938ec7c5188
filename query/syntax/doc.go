// Package syntax answers questions about PostgreSQL's parse tree that need no types. Examples are the position of an
// expression, the default name of a column, and the places where a recursive query refers to itself.
//
// The package has no tests of its own. To test it: go test ./query
package syntax
