// Package statement has what the plans of all statements have in common, and the plan of SELECT. The larger statements are in
// the packages below it: insert, claim, copying and consume.
//
// A Plan belongs to one session, and may run many times. It owns what it has looked up and compiled, but no part of the
// transaction. It changes the transaction only through the methods of package session. It knows no portal and no
// prepared statement, and returns a session.Result, which package pgfront sends. No plan reads or writes a message:
// even COPY gets and gives only data, through copying.Client.
//
// Most statements need no type of their own: see NewFunc, and PlanClauses for one with expressions.
//
// To test it: go test ./pgfront ./sqltests
package statement
