// Package control runs the jobs that a node does by itself. A statement only records a decision in the catalog, such as
// "drain n3" or "keep one day". The jobs carry it out.
//
//	                ┌──────────── Propose ◀────────────┐
//	                ▼                                  │
//	statement ──▶ catalog ──▶ Snapshot ──▶ job ────────┤
//	                                                   └──▶ engine: claim, trim, delete a copy
//
//	mover      changes the members of streams: drains nodes, replaces lost ones, and balances
//	recovery   resumes streams that have lost a majority, once an operator has named the survivors
//	retention  trims streams by age and size
//	quota      measures what the streams of each role store, for max_stored_bytes
//	overdraft  is not a job: it limits the appends that may pass a quota or a full disk
//	archiver   moves older entries to the archive, and deletes its objects after trims and drops
//	enforcer   completes the pending changes of independent streams, once their members know of them
//	purge      removes deleted bytes from the node's files; it starts later than the others, after the indexes
//	remote     finds the nodes of other clusters, to which clients are relayed
//
// Every node runs every job, and no job waits for another. Jobs hand work over through the phase of a stream
// (state.Desc.Phase; package catalog/state has the picture): recovery takes a stream from Recovering to Backfilling,
// and the mover handles all other phases. So a recovery ends like any change of members.
//
// Three rules hold for all jobs:
//
//   - The catalog has all progress. A job starts from the latest Snapshot, so any node may crash at any step.
//   - A proposed change names the state that it is based on, and has no effect if another node was faster.
//   - A job that deletes entries does not trust an old Snapshot. It first asks the members, or reads the catalog afresh.
//
// To see what happens when a node is drained, read package mover. docs/concepts.md explains the terms.
//
// To test it: go test ./control/...
package control
