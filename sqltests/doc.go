// Package sqltests runs SQL logic tests: scripts of statements and the answers a user must see. It speaks to a
// server only as a client does, through pgx, so a script runs unchanged against one node, three nodes, any DSN,
// and, where it makes sense, against PostgreSQL, which is the oracle.
//
//	go test ./sqltests                                            one node, three nodes, PostgreSQL
//	go test ./sqltests -args -files 'slt/select*.slt'             only some scripts
//	go test ./sqltests -args -dsn 'postgres://u@h1,u@h2/walle'    servers that run already
//	go test ./sqltests -args -rewrite -files slt/x.slt            write what the server answers into x.slt
//
// The scripts are in slt/. Package internal/slt runs them, and its doc.go describes their dialect. A script in SQLite's
// dialect gets an empty database:
//
//	go test ./sqltests -args -files '/path/to/sqllogictest/test/select*.test'
//
// cluster.go and oracle.go start the servers. The tests that are named after clients (psql, pgx, psycopg) or after
// faults run the built walle binary too.
//
// To test it: go test ./sqltests
package sqltests
