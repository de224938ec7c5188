// Package syntax answers questions about PostgreSQL's parse tree that need no types: where an expression
// stands, what an unnamed column is called, where a recursive query refers to itself.
package syntax
