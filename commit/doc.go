// Package commit makes the changes of a transaction, or of one statement, visible all at once.
//
// This package uses these words. A draft is the set of catalog changes that a transaction has made, but not committed.
// A rule is a unique key, a check or a NOT NULL constraint. A trial rule is a temporary copy of a new rule, which
// keeps writers from violating the rule while the existing rows are tested. A nameless table is a new table that other
// sessions cannot find yet. A mark is a note on a stream in the catalog, which says that a commit is about to change
// the stream. A victim is a stream or a consumer that loses its name to a DROP or a RENAME. To reserve a victim is to
// claim it, so that no other session can be its leader.
//
// Most changes are one entry of the catalog. Some changes need work first: new tables have to be filled, new rules
// have to hold for all rows, and a stream that loses its name must have no leader. That work is invisible to other
// sessions, and can be abandoned:
//
//	         ┌ 1 Prepare ─────────┐   ┌ 2 Work ────────────────┐   ┌ 3 Publish ─┐   ┌ 4 Append ────┐
//	reserve ─┤ nameless tables,   ├───┤ renew, fill, validate, ├───┤ one entry  ├───┤ the rows for │
//	         │ marks, trial rules │   │ try the other rows     │   │            │   │ one existing │
//	         └─────────┬──────────┘   └───────────┬────────────┘   └────────────┘   │ stream       │
//	                   └────── any failure ───────┴──▶ abandoned: nothing stays     └──────────────┘
//
// Step 2 renews the claims on the victims, fills the nameless tables, and tests the existing rows against the new
// rules. It also checks, without appending them, that the rows of step 4 would be accepted.
//
// Only step 4 is not atomic. It comes last because migration tools record their work in an existing table, and that record
// must prove that all the rest is there. A commit with nothing to prepare skips step 1.
//
//	commit.go     the steps                                                     start here
//	draft.go      the changes that a transaction has not committed yet
//	rules.go      which new rules the existing rows may violate
//	trial.go      the trial rules, which apply while the existing rows are tested
//	eviction.go   the leaders of streams that lose their names; also the same steps for a single DROP or RENAME
//	room.go       whether the members of a stream have disk space for more rows
//
// catalog/state/prepared.go defines the catalog entries. catalog.Preparations abandons the commits of failed nodes.
// This package evaluates no SQL and stores no rows: it leaves both to its caller, which is a session or the simulator.
//
// To test it: go test ./sqltests ./server/sim
package commit
