// Command oracle compares package query with PostgreSQL: it makes random expressions and
// queries from PostgreSQL's own tables of functions, operators and casts, asks both, and
// compares values, types and SQLSTATEs.
//
//	go run ./tools/oracle -n 100000 -seed 1     a campaign; starts a PostgreSQL of its own
//	go run ./tools/oracle -seed 1 -only 4711    one case, printed with both answers
//	go run ./tools/oracle -refused              also list what is refused with 0A000
//	go run ./tools/oracle -listed               also show the differences that are listed
//	go run ./tools/oracle -coverage             also list the functions that were not called with values
//	go run ./tools/oracle -mutate 'sqltests/slt/query/*.slt'
//	                                            swaps tokens among these queries: covers more, but read the findings yourself
//	go run ./tools/oracle -walle ./walle        random columns, rows and queries on a stream of that program, and
//	                                            on a table; -only prints the statements that make a case's stream
//	go run ./tools/oracle -walle ./walle -transactions -n 1000
//	                                            interleaved transactions of two or three sessions on a shared stream
//	go run ./tools/oracle -walle ./walle -migrations -n 300
//	                                            transactions of DDL, rows and savepoints: answers, catalogs and rows
//	go run ./tools/oracle -walle ./walle -plans [-released ./walle-0.6]
//	                                            nested, correlated, volatile and long recursive queries, each also without
//	                                            the planner's steps and with a small work_mem;
//	                                            -released compares errors and warnings with that release's
//	go run ./tools/oracle -walle ./walle -indexes
//	                                            random indexes on random streams, also trimmed, archived and beside a writer;
//	                                            the plain plan takes the place of PostgreSQL
//	go run ./tools/oracle -walle ./walle -laws -n 500
//	                                            another index, or another order, at most doubles the entries read
//	go run ./tools/oracle -walle ./walle -distort -n 200000 [-accepted]
//	                                            names exchanged, clauses moved, calls nested in themselves: a node of 512 MiB
//	                                            answers each in time, without XX000, and a leader on it keeps its lease.
//	                                            -accepted lists what only PostgreSQL refuses
//	go run ./tools/oracle -walle ./walle -roundtrip -n 20000
//	                                            values come out as they went in: see package roundtrip. -only prints the
//	                                            statements of a case that fails
//	go run ./tools/oracle a.sql b.sql           PostgreSQL runs these files; every SELECT in them is answered
//	                                            here too, over PostgreSQL's tables
//
// A difference is shrunk to a small statement and counted under its kind. The kinds in listed.tsv are known. Each has a
// reason, which docs/sql/compatibility.md gives too. The exit code is 1 if there is any other kind of difference.
//
// catalog.go chooses what may be called, literal.go has the values, expression.go and statement.go and correlated.go
// make statements, postgres.go and local.go answer them, campaign.go runs and compares, shrink.go makes cases small.
// script.go runs files, mutant.go mutates existing queries. table.go makes columns and rows, and streams.go runs them.
// interleaving.go makes transactions, transactions.go runs them, and judge.go says which answers are valid. nested.go
// makes queries from the grammar in nested_forms.go, and plans.go runs them over the streams of fixture.go. distort.go
// makes statements invalid, and survival.go runs those. migrations.go makes and runs transactions with DDL.
//
// To test it: go test -run . ./tools/oracle
package main
