// Package commit makes the changes of a transaction, or of one statement, visible all at once.
//
// Most changes are one entry of the catalog. Some need work first: new tables have to get their rows, new rules have to
// hold for all rows, and a stream that loses its name must have no leader. That work is invisible, and can be abandoned:
//
//	         ┌ 1 Prepare ─────────┐   ┌ 2 Work ────────────────┐   ┌ 3 Publish ─┐   ┌ 4 Append ────┐
//	reserve ─┤ nameless tables,   ├───┤ renew, fill, validate, ├───┤ one entry  ├───┤ the rows for │
//	         │ marks, trial rules │   │ try the other rows     │   │            │   │ one existing │
//	         └─────────┬──────────┘   └───────────┬────────────┘   └────────────┘   │ stream       │
//	                   └────── any failure ───────┴──▶ abandoned: nothing stays     └──────────────┘
//
// Only step 4 is not atomic. It comes last because migration tools record their work in an existing table, and that record
// must prove that all the rest is there. A commit with nothing to prepare skips step 1.
//
//	commit.go     the steps                                                     start here
//	draft.go      what the statements of a transaction leave for them
//	rules.go      which rules the rows have yet to be tested for
//	trial.go      the trial rules that stand in for those meanwhile
//	eviction.go   the leaders of streams that lose their names; also the same steps for a single DROP or RENAME
//	room.go       whether the members of a stream can take rows
//
// catalog/state/prepared.go has the entries, and catalog.Preparations abandons the commits of nodes that have failed. This
// package evaluates no SQL and has no rows: it leaves both to its caller, which is a session or the simulator.
package commit
