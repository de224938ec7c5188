// Package builtins has the functions of SQL, a file for each subject: scalar ones, operators and casts,
// set-returning ones, and aggregates.
//
// table.go finds them by the names that PostgreSQL's catalog has for them. call.go has their shapes, and what
// they learn about their call; statement.go, what they may ask of the statement. Window functions see the
// executor's partitions, and are in package query (window_function.go).
package builtins
