// Package slt runs SQL logic tests: scripts of statements and the answers a user must see. It is the runner of both
// package sqltests and the command walle test. It speaks to a server only as a client does, through pgx.
//
// # The dialect
//
// docs/guide/test.md teaches it to users. It is sqllogictest's. A script is a list of records separated by empty lines; # begins a comment line.
//
//	statement ok                       the SQL that follows must succeed
//	statement count N                  … and report N rows in its command tag
//	statement error REGEX              … must fail; REGEX is searched in the error's text (below)
//	query TYPES [nosort|rowsort|valuesort] [retry] [LABEL]
//	                                   the SQL, a line ----, then the rows; one letter a column: I integer,
//	                                   R number, B boolean, T anything. Two queries with one LABEL must agree
//	query error REGEX                  as statement error
//	halt                               ends the script here
//	hash-threshold N                   results of more than N values are compared by count and MD5
//	skipif TAG, onlyif TAG             guard the next record. Tags: walle or postgresql; simple or extended
//	                                   (the protocol); one or three (nodes)
//
// Columns of an expected row are separated by two or more spaces; NULL stands for null, (empty) for the empty
// string. A value that holds line breaks or double blanks is quoted as Go would. rowsort sorts rows, valuesort
// lists one value a line and sorts them.
//
// An error's text is `SQLSTATE: message` followed, where the server sends them, by one line each of `DETAIL: …`,
// `HINT: …`, `POSITION: …` and `FACTS: name=value …`. In REGEX a dot matches line breaks too, so
// `23505: .*DETAIL: .*tail` reaches into the detail. Instead of REGEX the record may end with ---- and the whole
// text, compared literally. A connection that breaks counts as `08006: connection lost`.
//
// What the classical dialect lacks:
//
//	stream NAME [OPTIONS]              a fresh stream, claimed by this connection: DROP, CREATE STREAM … WITH
//	                                   (OPTIONS), CLAIM. PostgreSQL gets a table of the same columns whose
//	                                   trigger numbers rows densely and refuses holes
//	connection NAME [N]                go on in session NAME, opened on node N at first use. Without N, the
//	                                   sessions of a script go round the nodes; the first is "default", on node 1
//	reconnect NAME [N]                 close session NAME and open it again, on node N
//	notice REGEX                       wait until this session is sent a notice whose text matches
//	bind VALUE …                       parameters $1 … of the next record, as untyped text; NULL, or 'quoted'
//	async                              start the next record and go on; its session is busy until
//	await NAME                         session NAME's async record has ended, and is checked
//	cancel NAME                        cancel session NAME's async record, which ends thereby
//	let VAR                            the SQL that follows yields one value; ${VAR} is it from here on
//	let VAR last                       likewise for the last column of one row
//	loop VAR FROM TO … end             repeat with ${VAR} from FROM to TO-1
//	nodes N                            the script needs N nodes of its own, and is skipped elsewhere
//	node N kill|start|stop|pause|resume|join [FLAG …]
//	                                   SIGKILL, start again (with these flags of walle start), SIGTERM, SIGSTOP, SIGCONT; start with an empty disk
//	                                   and join the cluster: a node of the cluster that has ended, or the next one
//
// retry repeats a query until it agrees or a deadline passes: for what becomes true soon, such as a follower's
// view.
//
// A file whose name ends in .test is read as SQLite's own runner reads it (sqlite.go).
//
// # Where to start
//
// script.go holds the records, parse.go reads them, run.go runs them over its named sessions (sessions.go), each of
// which is a connection (session.go). compare.go judges results, rewrite.go writes them back. cluster.go starts the
// nodes that a script may kill and pause, and borrowed.go protects the streams of a cluster that is in use.
//
// To test it: go test ./internal/slt
package slt
