// Package sql turns SQL text into statement values: what arrives in a Query or Parse message leaves as an *Insert, a
// *ClaimStream, a *Select. It knows the grammar and nothing else. The planner decides whether a stream or a column
// exists, what type a parameter has, and what a statement does.
//
// # Two grammars
//
// SQL is read by PostgreSQL's own parser (pg_query). The stream verbs, CREATE,
// DROP, ALTER, CLAIM, RENEW, RELEASE, TRIM and TAIL STREAM, are not SQL and are
// read by a Parser of ours. So are the statements that the caller adds as a Syntax,
// such as DROP NODE: their types are beside the code that runs them. One query may mix them:
//
//	BEGIN; CLAIM STREAM a; INSERT INTO a VALUES ('x;y'); COMMIT
//
//	text     checkText   size, NUL, UTF-8
//	tokens   scan        PostgreSQL's lexical rules
//	pieces   cut         at the semicolons outside of brackets
//	         weigh       refuses a piece that could overflow the C stack
//	         parseOwn, or parseSQL and convert
//	values   []Statement
//
// An expression within a stream verb (TRIM STREAM s TO $1 - 10) is SQL again. It is passed to PostgreSQL's parser
// with leading blanks, so that it keeps its offset in the statement. Likewise, a TAIL STREAM within COPY, EXPLAIN,
// PREPARE or DECLARE is replaced by an empty SELECT of the same length. So every location in a tree is a byte offset
// in the statement, and Position converts it to the position that the client is told.
//
// Most rows of a long VALUES are read here and not by PostgreSQL's parser, which takes much longer for them: see
// rows.go. A SELECT that differs from an earlier one only in its integers is not parsed at all: see shape.go.
// generic.go goes further for the usual statements, and lets queries with different literals share a plan.
//
// # Why a text cannot kill the node
//
// pg_query is C in our process. A deep tree overflows its stack, some texts
// keep its scanner busy for days, and neither can be recovered from: limits.go
// bounds both before it is called, with the measurements that the bounds come
// from. The bounds hold only as long as both scanners see the same tokens,
// which FuzzScan checks.
//
// # Where to start
//
// statement.go has the values, testdata/parse shows them with their texts, and parse.go turns texts into values. A
// session calls Cache.Parse for the simple protocol, and Cache.ParseOne for the extended one.
//
// To test it: go test ./pgfront/sql
package sql
