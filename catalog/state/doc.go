// Package state is the content of the catalog, and the rules by which it changes: nodes, streams with their options
// and members, consumers, roles, and the names of other clusters. docs/concepts.md explains these words.
//
// The package is pure, like package replication: it has no clock, randomness, goroutines, locks or I/O, and
// tools/checks enforces that. From package engine it takes only errors and plain values. Package catalog feeds it the
// entries of the system stream, and the jobs in control act on the result.
//
//	entry ──DecodeChange──▶ Change ──Fold.Apply──▶ Outcome
//	                                     │
//	                                  Snapshot ──Plan, Place, Resume──▶ the next Change
//
// A change is validated when it is applied, not when it is proposed, and in the same way on every node. So two nodes
// may propose at the same time. The state that results from applying all changes in order is called the fold.
//
//	desc.go, snapshot.go     a stream, and the whole catalog at one version                   start here
//	change.go, fold.go       the kinds of changes, and their effects
//	format*.go, saved.go     the bytes of entries and of a saved fold; codec.go reads and writes them
//	move.go, members.go      changes of members; pending_move.go and backfill.go are their aftermath
//	rank.go                  chooses nodes for all callers, using topology.go, room.go, home.go and load.go
//	plan.go, repair.go       which replicas to move next, with pins.go and follows.go; forecast.go predicts the moves
//	independent.go           streams that work without the catalog; pending_change.go has how they are changed
//	ids.go, derived.go       the ids and OIDs of streams, and the names of counters
//	relation_names.go        the names that streams, indexes and counters must not share
//	index.go                 the definitions of indexes
//	table.go, counter*.go    tables and checks; the numbers that a table's sequencer may hand out
//	draft.go                 the changes of an open transaction; tables_changed.go has the entry that commits them
//	prepared.go, trial.go    what a commit puts into the catalog ahead of that entry, such as tables without a name yet
//	archive*.go              where the archive is, which entries it has, and which objects may be deleted
//	recover*.go              the loss of a majority; survivors.go decides how a stream resumes
//
// A new kind of change needs a type and a number in change.go, a format in format_change.go, a case in fold.go, a
// place in the saved fold (saved.go), and a cluster version from which it may be written (version.go).
//
// # The phases of a stream
//
// Desc.Phase says what a stream is waiting for. Every arrow is one Change:
//
//	            a statement, or the planner:
//	            drain, repair, balance
//	┌────────┐ ───────────────────────────▶ ┌────────┐
//	│ Stable │                              │ Moving │ ◀─────────────────────┐
//	└────────┘                              └────────┘                       │
//	    ▲                                       │ the new members take over, │ the planner
//	    │                                       │ or the move is reverted    │ has found nodes
//	    │                                       ▼                            │
//	    │     all members are complete   ┌─────────────┐  … but are not  ┌─────────┐
//	    └─────────────────────────────── │ Backfilling │ ──────────────▶ │ Pending │
//	                                     └─────────────┘  those wanted   └─────────┘
//	                                            ▲ the copies have been compared
//	               a majority is lost    ┌────────────┐
//	any phase ─────────────────────────▶ │ Recovering │
//	                                     └────────────┘
//
// A move may also begin while a stream is Backfilling. A stream that is created with too few nodes begins as Pending.
// Appends and reads go on in every phase but Recovering. Two flags of a Desc hold back claims in any phase: LeaseWait
// after a recovery, and Restoring until a restored stream has its replicas.
//
// When a node is drained, Snapshot.Plan gives each of its streams another member (plan.go). The stream is Moving
// until the new members hold a full copy, and Backfilling until each of them does. Then the drained node deletes its
// copy.
//
// To test it: go test ./catalog/state
package state
