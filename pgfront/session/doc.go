// Package session owns the state of one client: its role and settings, its transaction, its claims, and the answers that it
// has yet to get. Only this package changes a transaction's rows or a pending reply. It does not know how a statement is
// planned, or which message comes next: that is left to the packages below pgfront/statement, and to pgfront.
//
// Start at the type Session, whose fields say who owns them and when they are reset. Statements get a Session, and
// the protocol gets a Driver, which can also move the session from message to message. Node has what all sessions
// share.
//
// # Terms
//
// A group is the rows that one transaction appends, atomically. A block is a transaction that began with BEGIN, and
// an implicit transaction is one that did not. A batch is one Query message, or all messages up to a Sync. A draft
// holds a transaction's uncommitted changes to tables, roles and rights. A trial is a dry run: the sequencer checks
// rows for conflicts, but does not append them. A loan is memory that a session borrows from the node's budget, and
// may have to wait for. To pin a stream is to fix the last entry that a statement or transaction will read.
//
// # An append
//
// INSERT only buffers rows in the transaction's Group, and its answer begins a reply (reply.go). At the Sync, commit.go
// starts the append, and the reply waits in the outbox for the quorum while the session goes on with the next message.
// So one session can have a thousand appends in flight, without a goroutine for any of them, and they are answered in
// their order. Other statements first wait for those appends. The group of a shared stream goes to package sequencer
// instead of a claim: see shared.go.
//
// # What a statement may do
//
// It reads the session through parts.go, and changes it with these verbs:
//
//	find a stream    Resolver.StreamFor while it is planned, Session.Stream when it runs
//	evaluate SQL     Session.Env
//	open the group   Group.Open for a claim, SharedStreams.OpenGroup for a shared stream
//	add rows         Session.AddRow; Group.Cut takes them back if the statement fails
//	answer           with a Result. After new rows outside a block, first Output.BeginReply
//	show new ids     Session.PredictedResult, Session.DeferredResult
//	commit early     Session.CloseGroup, before something that cannot be undone; Bulk, for a COPY of several groups
//	change a table   Session.RunDrafted
//	hold a stream    Session.KeepClaim, Session.RenewClaim
//	warn             Output.Notice
//
// A statement cannot reach the connection, the client's messages, or the steps in steps.go and end.go: they belong to Driver.
// The session calls the protocol back through protocol.go.
//
// # The parts of a session
//
//	Output            the messages that have yet to go to the outbox      output.go
//	reply             those of them that wait for an append               reply*.go
//	Transaction       BEGIN, COMMIT, ROLLBACK and savepoints              transaction.go, savepoint.go, isolation.go
//	Group             the rows that the transaction is going to append    group*.go, close_group.go, retry.go
//	draft             what it is going to change in tables and rights     draft*.go
//	Batch             the statements since the last Sync                  batch.go, restart.go
//	Pipeline          whether the client has waited for its answers       pipeline.go
//	Claims            the streams and consumers that the session holds    claim*.go, consumer_delivery.go
//	SharedStreams     appends to shared streams                           shared*.go, presence.go
//	Counters          the numbers that it draws for tables                counters*.go, lastval.go
//	Resolver          finds the relations that a plan names               resolver*.go, name.go
//	Channels          LISTEN                                              listen*.go
//	followedStreams   warns a follower whose node is cut off              follow*.go
//	ToldVersions      what a client believes of the versions of tables    table_view.go
//	AuditTrail        its lines in the audit trail                        audit.go
//	Meter             counts its statements, and logs the slow ones       meter.go, metrics.go
//	Reservation       its loans for a large message or row                reservation.go, large.go
//	roleShare         what all sessions of its role use of the node       role_share.go
//
// The files *_session.go, reading_buffer.go and settings_owner.go show a session to the packages below, each through the
// interface that such a package declares.
//
// # Goroutines
//
// One goroutine per connection, the session's, runs everything. The outbox's goroutine writes what had to wait, and each channel
// of LISTEN has one. A claimWatcher has none while its claim is held: the goroutine that watches the catalog visits all of them.
// A method that other goroutines may call says so.
//
// Most tests of a session need a client, and are in package pgfront. To test it: go test ./pgfront ./pgfront/session
package session
