// Package hazard has the class of warnings that mean "this can skip or double rows".
//
// Such a statement cannot be refused by default: a release has accepted it, and it is right for a program that does not
// rely on the guarantee that it lacks. But drivers hide warnings. So every hazard also reaches the operator, through a
// metric and walle.health, and in a session with the setting strict it is an error.
//
// To add a hazard, give it a line below and a row in docs/sql/hazards.md, and call Guard.Check before the statement has
// any effect.
package hazard

// Kind is one way to skip or double rows.
type Kind int

const (
	NeverSkips Kind = iota
	ChangingValue
	RenamedStream
	UncomparedRetry
	NullVersion
	TrimmedVersions
	LostVersions
	PartialCopy
	UnnamedSettle
	UncheckedRead
	NarrowedParameter

	TrimmedHistory
	ArchivedEntries
	EarlierLastval
	UnassignedIDs
	SkewedSnapshot
	StaleRead

	ReplacedClaim
	UnguardedLease
	UnreadAck
	SkippedBacklog
	SlotPosition

	LostConsumer
	UnheldParked
	ForgottenKeys
	ChangedRetry
	MovedColumns
	DroppedKey
	ClaimedName
	UnnotedMove

	OffPath
	OneDatabase
)

// table has the name of each kind, which programs and dashboards depend on, and what walle.health says of it.
var table = [...]struct{ name, risk string }{
	NeverSkips:      {"never_skips", "ON CONFLICT has nothing to recognize a retry by"},
	ChangingValue:   {"changing_value", "a row is identified by a value that differs in each attempt"},
	RenamedStream:   {"renamed_stream", "a retry may reach another stream than its first attempt"},
	UncomparedRetry: {"uncompared_retry", "a row is taken for the retry of a trimmed entry"},
	NullVersion:     {"null_version", "an expected version is null, so it is not checked"},
	TrimmedVersions: {"trimmed_versions", "expected versions are used in a stream that is trimmed"},
	LostVersions:    {"lost_versions", "a row has a version or a unique key that an abandoned entry may have had"},
	PartialCopy:     {"partial_copy", "a failed COPY leaves rows that the next attempt would double"},
	UnnamedSettle:   {"unnamed_settle", "rows may still arrive after SETTLE STREAM"},
	UncheckedRead:   {"unchecked_read", "a SERIALIZABLE transaction appends, and what it has read may have grown"},

	NarrowedParameter: {"narrowed_parameter", "a parameter is used as two types, and may have lost a part of its value"},

	TrimmedHistory:  {"trimmed_history", "a key's history is read without its first entries"},
	ArchivedEntries: {"archived_entries", "a local read leaves out archived entries"},
	EarlierLastval:  {"earlier_lastval", "lastval() may return the entry of another client of a pool"},
	UnassignedIDs:   {"unassigned_ids", "a query uses ids or versions that its transaction's rows do not have yet"},
	SkewedSnapshot:  {"skewed_snapshot", "a transaction sees two streams at different instants"},
	StaleRead:       {"stale_read", "a node that reaches no majority may miss acknowledged rows"},

	ReplacedClaim:  {"replaced_claim", "a CLAIM ends another one of its session"},
	UnguardedLease: {"unguarded_lease", "a program renews a lease that a pool may release"},
	UnreadAck:      {"unread_ack", "an ACK covers entries that its session has not read"},
	SkippedBacklog: {"skipped_backlog", "a missing consumer is created at the end of its stream"},
	SlotPosition:   {"slot_position", "a subscriber may not go on where it has stopped"},

	LostConsumer:  {"lost_consumer", "a trim removes entries that a consumer needs"},
	UnheldParked:  {"unheld_parked", "retention may remove parked entries"},
	ForgottenKeys: {"forgotten_keys", "a trim or a retention makes a shared stream forget keys"},
	ChangedRetry:  {"changed_retry", "a change of columns makes a retry differ from its entry"},
	MovedColumns:  {"moved_columns", "values that go by position stand for other columns after DROP COLUMN"},
	DroppedKey:    {"dropped_key", "a table loses a unique key that cannot be added again"},
	ClaimedName:   {"claimed_name", "a name becomes free while its leader may still act"},
	UnnotedMove:   {"unnoted_move", "the archive has moved, and a recovery from earlier snapshots cannot know that"},

	OffPath:     {"off_path", "a statement uses a stream that search_path hides from SELECT"},
	OneDatabase: {"one_database", "a statement that is meant for one database applies to the whole cluster"},
}

func (k Kind) String() string { return table[k].name }

// retired has the hazards that can no longer occur. Their metrics stay at zero, for the dashboards that name them.
var retired = []string{"trimmed_while_read", "unconfirmed_trim"}
