// Package relay has the decisions of walle outbox: in which order a batch of rows leaves a table and enters a stream,
// and what to do after a failure. It has no I/O, clock or goroutine. The command gives it a real [Table] and [Stream],
// and the tests explore it against models of both.
//
//	table     Peek ───────────► Take: deletes the rows, stores them and their Mark; durable
//	            │                ▲  │
//	            ▼                │  ▼
//	stream    Stage ── Mark ─────┘  Commit
//
// The two commits cannot be atomic, so PostgreSQL's comes first and says exactly what the second will do.
//
//   - O1. A row is always in the table, in the stored batch, or in the stream. There is no cursor over ids, so a row
//     that commits late is not skipped.
//   - O2. A batch is appended only after this relay has seen a durable commit of it. That commit also makes the rows' own
//     transactions durable, since they come earlier in the WAL. A batch that is merely visible may vanish in a failover.
//   - O3. A batch is one group. So after a claim the stream ends with [State.After] or with [State.End]. Anything else is
//     a [Conflict], which only an operator may resolve.
//   - O4. The claim fences earlier relays in the stream. Writing its term into the state fences them in PostgreSQL.
//   - O5. The stream checks a batch before its rows are deleted, so a bad row can still be corrected in the table.
//
// Rejected: logical decoding. A failover can lose its slot, and it shows commits that a failover then undoes.
//
// To test it: go test ./cmd/walle/outbox/relay
package relay
