package failure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Errors without variable parts.
var (
	ErrCancelled        = &pgerror.Error{Code: pgerrcode.QueryCanceled, Message: "canceling statement due to user request"}
	ErrStatementTimeout = &pgerror.Error{Code: pgerrcode.QueryCanceled, Message: "canceling statement due to statement timeout"}
	ErrLockTimeout      = &pgerror.Error{Code: pgerrcode.LockNotAvailable, Message: "canceling statement due to lock timeout"}
	ErrShutdown         = &pgerror.Error{Code: pgerrcode.AdminShutdown, Message: "terminating connection due to administrator command", Hint: "Connect to another node."}
	ErrIdle             = &pgerror.Error{Code: pgerrcode.IdleSessionTimeout, Message: "terminating connection due to idle-session timeout"}
	ErrIdleInBlock      = &pgerror.Error{Code: pgerrcode.IdleInTransactionSessionTimeout, Message: "terminating connection due to idle-in-transaction timeout"}
	ErrNoOverview       = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: "cannot tell the state of the cluster", Detail: detailOldCatalog,
		Hint: "Try again, or on another node. /readyz names the nodes that do not answer."}
	ErrClientGone = &pgerror.Error{Code: pgerrcode.ConnectionFailure, Message: "connection to client lost"}
	ErrInFailed   = &pgerror.Error{Code: pgerrcode.InFailedSQLTransaction, Message: "current transaction is aborted, commands ignored until end of transaction block"}
)

// ErrDrained is the error of a claim on a drained node.
func ErrDrained(node string) *pgerror.Error {
	return &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: fmt.Sprintf("node \"%s\" is drained, and takes no writers", node),
		Hint: "Connect to another node. With target_session_attrs=read-write, a client with several hosts skips this one."}
}

// ErrDoubt is the error for a name that this node could not look up in the cluster. It must not look like "does not
// exist", or the client might try to create a stream that already exists.
func ErrDoubt(name string, why error) *pgerror.Error {
	if told, ok := errors.AsType[*pgerror.Error](why); ok {
		return told // the statement has been cancelled
	}
	return &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: fmt.Sprintf("cannot tell whether relation \"%s\" exists", name),
		Detail: detailOldCatalog, Hint: HintLocal}
}

// ErrNeedsCatalog replaces ErrDoubt if the stream is independent. Other statements can still find such a stream without
// the catalog.
func ErrNeedsCatalog(statement, name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.CannotConnectNow, "no majority of the catalog's replicas answers").
		WithDetail("This %s needs the catalog, although stream \"%s\" is independent.", statement, name).
		WithHint("Nothing was done. Try again when /readyz passes: it names the nodes that do not answer.")
}

// ErrUnsure is ErrDoubt for a consumer.
func ErrUnsure(name string, why error) error {
	if told, ok := errors.AsType[*pgerror.Error](why); ok {
		return told
	}
	return pgerror.Newf(pgerrcode.CannotConnectNow, "cannot tell whether consumer \"%s\" exists", name).
		WithDetail(detailOldCatalog).WithHint("Try again, or on another node.")
}

// ErrTrimUnheard is the error for a trim that the writer's node has not confirmed, so that default reads there may
// still show the entries. It is also used if the wait for that confirmation is cancelled, since the trim has already
// happened.
func ErrTrimUnheard(stream string) error {
	return pgerror.Newf(pgerrcode.TransactionResolutionUnknown, "the writer of stream \"%s\" may not know of the trim yet", stream).
		WithDetail("The entries are trimmed, but the writer's node has not confirmed that. Reads there may still show them.").
		WithHint("Repeat the statement to wait longer.")
}

// ErrDoubtfulColumns replaces an error that may have been caused by outdated column definitions.
func ErrDoubtfulColumns(failure error) error {
	told, _ := errors.AsType[*pgerror.Error](failure)
	return pgerror.Newf(pgerrcode.CannotConnectNow, "cannot tell whether the statement fits the present columns").
		WithDetail(detailOldCatalog+" By that catalog, %s.", told.Message).
		WithHint("Try again, or on another node.")
}

func ErrAwaited(consumer string) error {
	return pgerror.Newf(pgerrcode.CannotConnectNow, "consumer \"%s\" is being restored", consumer).
		WithDetail("Its stream is restored, and the backup has its position.").
		WithHint("Try again. If walle restore was interrupted, run it again, " +
			"or choose the position yourself with CREATE CONSUMER … WITH (restored).")
}

func ErrClockInDoubt(ahead time.Duration) error {
	return pgerror.Newf(pgerrcode.CannotConnectNow, "cannot trim while this node's clock is in doubt").
		WithDetail("It may be %v ahead: the clocks have just jumped, or no majority has told the time.", ahead.Round(time.Second)).
		WithHint("Nothing was trimmed. Correct the clocks, or connect to the node whose clock is earliest. " +
			"After a jump, walle.health says when the doubt ends.")
}

// detailOldCatalog is the DETAIL of errors that a node returns because its catalog may be stale.
const detailOldCatalog = "This node could not find out whether its catalog is up to date."

// ErrOldList is returned in place of a list that may lack a table. Given such a list, a program would conclude that the
// table does not exist.
var ErrOldList = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: ErrNoOverview.Message,
	Detail: detailOldCatalog, Hint: "Try again, or on another node. SET read_consistency = 'recent' lists what this node knows."}

// WarnOldList accompanies a list that this node has made from a catalog that may be stale.
var WarnOldList = &pgerror.Error{Code: pgerrcode.Warning, Message: "the list of streams and nodes may be out of date",
	Detail: detailOldCatalog + " Recent streams, entries and writers may be missing.", Hint: HintLocal}

// HintLocal is the hint for a node that cannot tell what the other nodes have.
const HintLocal = "Try again, or on another node. SET read_consistency = 'local' reads what this node has."

// NothingAppended is the beginning of the hint for a group of rows that was refused.
const NothingAppended = "Nothing was appended. "

// HintSharedUnknown is the hint for an append to a shared stream whose outcome is unknown.
const HintSharedUnknown = "The rows may be in the stream, or may still arrive. " +
	"Repeat them only with a key and a version, and with ON CONFLICT DO NOTHING."

// condition defines how one kind of engine error is presented to a client.
type condition struct {
	code    string
	message func(e described) string
	detail  func(e described) string // if nil or if it returns "", the engine's detail is used
	hint    func(e described) string
}

// described is an engine error with names in place of numbers.
type described struct {
	*engine.Error
	stream string // the quoted name, or a substitute for it
	node   string // the name of Error.Node, such as the writer's node or that of a damaged replica; "" if unknown
	full   string // the disks that are full, "" if not known
	remote bool   // this node is not a member of the stream
}

// conditions has a row for each kind.
var conditions = map[engine.Kind]condition{
	engine.KindInternal: {pgerrcode.InternalError, says("internal error: %s", described.text), nil, nil},
	engine.KindNoStream: {pgerrcode.UndefinedTable, says("relation %s does not exist", described.name), nil, nil},
	engine.KindNotClaimed: {pgerrcode.ObjectNotInPrerequisiteState, says("stream %s is not claimed by this session", described.name),
		nil, says("Use %s first. A stream that is created WITH (writers = 'any') needs no claim.", described.claimStatement)},
	engine.KindFenced: {pgerror.Fenced, says("the writer of stream %s was fenced by a newer term", described.name),
		described.fencedDetail, says("The entries that were being appended are not in the stream. To append again, use %s.", described.claimStatement)},
	engine.KindHeld: {pgerrcode.LockNotAvailable, says("stream %s is held by another writer", described.name),
		described.holderDetail, says("Wait for the lease to end, or use %s FORCE to fence the writer.", described.claimStatement)},
	engine.KindNoQuorum: {pgerrcode.CannotConnectNow, described.noQuorum,
		nil, described.noQuorumHint},
	engine.KindUnknown: {pgerrcode.TransactionResolutionUnknown, says("the outcome of %s is unknown", described.attempt),
		described.ending, says("Use %s: what is up to its tail_entry_id then is in the stream for ever, what is not never will be.", described.claimStatement)},
	engine.KindEntryExists: {pgerrcode.UniqueViolation, says("entry %s of stream %s exists", described.entry, described.name),
		described.tailDetail, says("An entry that may be there already is passed over with ON CONFLICT DO NOTHING.")},
	engine.KindHole: {pgerrcode.InvalidParameterValue, says("entry %s of stream %s would leave a hole", described.entry, described.name),
		described.tailDetail, says("Entries are appended without holes; leave entry_id out to get the next one.")},
	engine.KindTooLarge: {pgerrcode.ProgramLimitExceeded, says("the group is too large"),
		nil, says("What one transaction appends is limited; COPY outside of a transaction is not.")},
	engine.KindBusy: {pgerrcode.OutOfMemory, says("too much is in flight on stream %s", described.name),
		nil, says("The append was not made. Wait for answers, then repeat it.")},
	engine.KindRisen: {pgerrcode.SerializationFailure, says("the term of stream %s has risen since it was returned", described.name),
		nil, says("The append was not made. Repeat the transaction.")},
	engine.KindDiskFull: {pgerrcode.DiskFull, says("the disks of a majority of the replicas of stream %s are full", described.name),
		described.disks, says("Nothing was appended. TRIM STREAM and DROP STREAM give back space; once there is enough, appends work again. " +
			"Both delete archived entries too, which a lower local_bytes does not. " + keepDatabaseLogs)},
	engine.KindCancelled:    {pgerrcode.QueryCanceled, says("canceling statement due to user request"), nil, nil},
	engine.KindShuttingDown: {pgerrcode.AdminShutdown, says("the node is shutting down"), nil, says("Connect to another node.")},
	engine.KindCorrupt: {pgerrcode.DataCorrupted, described.corrupt,
		described.cause, says("Replicas on other nodes may have what is damaged here: walle.replicas shows them all.")},
	engine.KindTrimmed: {pgerrcode.InvalidParameterValue, says("entries of stream %s that were asked for have been trimmed", described.name),
		says("The lowest entry kept is %s.", described.firstID), says("Read from entry_id %s on.", described.firstID)},
	engine.KindExists:      {pgerrcode.DuplicateTable, says("relation %s already exists", described.name), nil, nil},
	engine.KindInvalid:     {pgerrcode.InvalidParameterValue, says("%s", described.complaint), described.noDetail, nil},
	engine.KindUnsupported: {pgerrcode.FeatureNotSupported, described.complaint, described.noDetail, nil},
	engine.KindIO: {pgerrcode.IOError, described.unreadable,
		described.cause, says("Try again, or on another node.")},
	engine.KindNotHere: {pgerrcode.CannotConnectNow, described.notHere,
		says("With read_consistency = 'local' no other node is asked."), says("Connect to another node, or RESET read_consistency.")},
	engine.KindNoNode:    {pgerrcode.UndefinedObject, says("node %s does not exist", described.name), nil, nil},
	engine.KindNodeInUse: {pgerrcode.ObjectInUse, says("node %s is in use", described.name), nil, nil},
	engine.KindMoving: {pgerrcode.ObjectInUse, says("the members of stream %s are changing already", described.name),
		nil, says("Wait until walle.changes does not list the stream, or take that change back: ALTER STREAM %s CANCEL.", described.quotedName)},
	engine.KindNotMoving: {pgerrcode.ObjectNotInPrerequisiteState, says("the members of stream %s are not changing", described.name),
		nil, says("A change that is complete cannot be cancelled. Set the members that the stream should have.")},
	engine.KindConsumed: {pgerrcode.DependentObjectsStillExist, says("cannot drop stream %s because consumers depend on it", described.name),
		nil, says("Use DROP … CASCADE to drop the consumers too.")},
	engine.KindNameReserved: {pgerrcode.ReservedName, says("stream name %s is reserved for consumers", described.name),
		says("A stream that had this name was renamed, and its readers may still use the name."),
		says("Choose another name, or drop the consumers that the stream had when it was renamed.")},
	engine.KindChanged: {pgerrcode.SerializationFailure, says("could not serialize access due to concurrent insert"),
		says("Stream %s has new entries since the transaction read it.", described.name),
		says(NothingAppended + "Repeat the transaction.")},
	engine.KindRecovered: {pgerrcode.SerializationFailure, says("could not serialize access due to concurrent update"),
		says("Stream %s was recovered after the transaction had read it.", described.name),
		says("Repeat the transaction. Entries that it has read may be lost, and their ids may belong to new ones.")},
	engine.KindDenied: {pgerrcode.InsufficientPrivilege, described.denied, nil, nil},
	engine.KindQuota:  {pgerrcode.ConfigurationLimitExceeded, says("too many streams for one role"), nil, nil},
	engine.KindStale: {pgerror.StaleAttempt, says("the attempt to claim stream %s is stale", described.name),
		described.attemptDetail, says("Give each CLAIM a greater attempt, and each run of a program its own token.")},
	engine.KindForeignToken: {pgerrcode.InsufficientPrivilege,
		says("another role holds stream %s with this token", described.name),
		nil, says("Claim as the role that made the earlier attempts, or use a new token.")},
}

// CodeOf returns the SQLSTATE of a kind, for use in an error that has its own wording.
func CodeOf(kind engine.Kind) string { return conditions[kind].code }

// says returns a function that formats a message from fields of the error.
func says(format string, fields ...func(described) string) func(described) string {
	return func(e described) string {
		args := make([]any, len(fields))
		for i, f := range fields {
			args[i] = f(e)
		}
		return fmt.Sprintf(format, args...)
	}
}

func (e described) name() string           { return e.stream }
func (e described) claimStatement() string { return "CLAIM STREAM " + quote.Name(e.Name) }
func (e described) quotedName() string     { return quote.Name(e.Name) }
func (e described) entry() string          { return fmt.Sprint(uint64(e.Entry)) }
func (e described) firstID() string        { return fmt.Sprint(uint64(e.First)) }
func (e described) noDetail() string       { return "" }

// denied returns the same message that a node's own permission check would return.
func (e described) denied() string {
	if e.Consumer {
		return "permission denied for consumer " + quote.Line(e.Name)
	}
	return "permission denied for table " + quote.Line(e.Name)
}

// attempt names the failed operation. A change of the catalog is an append to the system stream, which clients do not
// know of, so such a change is named after its statement instead.
func (e described) attempt() string {
	switch {
	case e.Stream != replication.SystemStream:
		return "the append to stream " + e.stream
	case e.Op == "change":
		return "the change of tables or rights"
	}
	return strings.ToUpper(e.Op) + " STREAM"
}

// ending returns the DETAIL of an unknown outcome, such as why the client stopped waiting.
func (e described) ending() string {
	var told *pgerror.Error
	if e.Detail == "" && errors.As(e.Err, &told) {
		return fmt.Sprintf("It was not waited for any more: %s.", told.Message)
	}
	return e.Detail
}

// text returns the engine's own message for the error.
func (e described) text() string { return strings.TrimSuffix(e.Error.Error(), ".") }

// complaint turns the error's detail sentence into a primary message. It drops the full stop, and lowers the first
// letter unless the sentence starts with a keyword.
func (e described) complaint() string {
	if e.Detail == "" {
		return "invalid value: " + e.text()
	}
	first, size := utf8.DecodeRuneInString(e.Detail)
	if second, _ := utf8.DecodeRuneInString(e.Detail[size:]); !unicode.IsUpper(second) {
		first = unicode.ToLower(first)
	}
	return string(first) + strings.TrimSuffix(e.Detail[size:], ".")
}

// cause returns the engine's detail or, if there is none, the error's cause as a sentence.
func (e described) cause() string {
	if e.Detail != "" || e.Err == nil {
		return e.Detail
	}
	return fmt.Sprintf("Cause: %v.", e.Err)
}

func (e described) unreadable() string {
	if e.Entry == 0 {
		return fmt.Sprintf("could not read stream %s", e.stream)
	}
	return fmt.Sprintf("could not read entry %d of stream %s", uint64(e.Entry), e.stream)
}

// corrupt says what is damaged: either one entry, or a node's whole copy of a stream.
func (e described) corrupt() string {
	if e.Entry == 0 {
		return fmt.Sprintf("stream %s cannot be read: its replica on node %s is damaged", e.stream, e.node)
	}
	if errors.Is(e.Err, engine.ErrAbandoned) {
		return fmt.Sprintf("entry %d of stream %s cannot be read: it is abandoned", uint64(e.Entry), e.stream)
	}
	return fmt.Sprintf("entry %d of stream %s cannot be read: its bytes are not what was written", uint64(e.Entry), e.stream)
}

// notHere says what this node lacks: an entry, or all of the stream.
func (e described) notHere() string {
	if e.Entry == 0 {
		return fmt.Sprintf("this node has no replica of stream %s", e.stream)
	}
	return fmt.Sprintf("this node does not have entry %d of stream %s", uint64(e.Entry), e.stream)
}

func (e described) noQuorumHint() string {
	switch {
	case e.Op == "read" && e.Stream == replication.SystemStream:
		return "Start the missing nodes: /readyz names them. If they are lost for good, use the command walle recover."
	case e.Op == "read" && e.Entry != 0:
		return "Start the other nodes. The gaps in walle.replicas show what each of them lacks."
	case e.Op == "read" && e.remote:
		return "This node has no replica. Try again, or connect to a node that has one: see walle.replicas."
	case e.Op == "read":
		return HintLocal
	}
	const hint = "Nothing was done. Look at walle.replicas, and try again. If a majority is lost for good, use "
	if e.Stream == replication.SystemStream {
		return hint + "the command walle recover."
	}
	return hint + fmt.Sprintf("ALTER STREAM %s RECOVER FROM the nodes that are left.", quote.Name(e.Name))
}

// noQuorum says whose replicas do not answer. For a change of a stream, these are the replicas of the catalog.
func (e described) noQuorum() string {
	switch {
	case e.Stream == replication.SystemStream:
		return "no majority of the catalog's replicas answers"
	case e.Op == "read" && e.Entry != 0:
		return fmt.Sprintf("no node that answers has entry %d of stream %s", uint64(e.Entry), e.stream)
	}
	return fmt.Sprintf("no majority of the replicas of stream %s answers", e.stream)
}

// disks says which disks are full.
func (e described) disks() string { return cmp.Or(e.Detail, e.full) }

func (e described) tailDetail() string {
	return strings.TrimSpace(fmt.Sprintf("%s The last entry is %d.", e.Detail, uint64(e.Tail)))
}

func (e described) attemptDetail() string {
	return fmt.Sprintf("Attempt %d has been made with the same token.", e.Attempt)
}

// fencedDetail names the new writer, and says whether it is the same program.
func (e described) fencedDetail() string {
	if e.Attempt == 0 {
		return e.holderDetail()
	}
	return e.holderDetail() + " " + e.attemptDetail()
}

// holderDetail names the writer of the stream.
func (e described) holderDetail() string {
	var b strings.Builder
	switch {
	case e.Term != 0:
		fmt.Fprintf(&b, "Term %d belongs to", uint64(e.Term))
	case e.Node != 0:
		b.WriteString("The stream is reserved for")
	default:
		return e.Detail
	}
	if e.Holder != "" {
		fmt.Fprintf(&b, " writer \"%s\"", quote.Line(e.Holder))
	} else {
		b.WriteString(" a writer without a name")
	}
	if e.node != "" {
		fmt.Fprintf(&b, " on node %s", e.node)
	}
	if e.Remaining > 0 {
		fmt.Fprintf(&b, ", whose lease runs for another %v unless it is renewed", e.Remaining.Round(time.Millisecond))
	}
	if e.Kind == engine.KindHeld && e.Detail != "" {
		return b.String() + ". " + e.Detail
	}
	return b.String() + "."
}

// trimmedConstraint is the constraint name in the error for reading a trimmed entry. Programs recognize the error by
// this name, because other errors with that SQLSTATE have no constraint.
const trimmedConstraint = "first_entry_id"

// Explainer builds the errors for the clients of one node. It is safe for concurrent use.
type Explainer struct {
	catalog *catalog.Catalog
	engine  *engine.Engine
	node    string
	alive   func(replication.NodeID) bool
}

// NewExplainer returns an Explainer. It takes the node's name, and a function that reports whether this node is
// connected to a given node.
func NewExplainer(c *catalog.Catalog, e *engine.Engine, node string, alive func(replication.NodeID) bool) *Explainer {
	return &Explainer{catalog: c, engine: e, node: node, alive: alive}
}

// Explain turns any error into one for the client.
func (x *Explainer) Explain(err error) *pgerror.Error {
	var told *pgerror.Error
	var failed *engine.Error
	var long *state.ListError
	switch {
	case errors.As(err, &failed) && failed.Kind == engine.KindUnknown:
		// Handle this case first, because the cause of an engine error may be a *pgerror.Error.
		return x.Describe(failed)
	case errors.As(err, &told):
		return told
	case errors.As(err, &long):
		return &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "too many " + long.Of,
			Detail: long.Error(), Hint: long.Hint}
	case errors.As(err, &failed):
		return x.Describe(failed)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return ErrCancelled
	}
	return &pgerror.Error{Code: pgerrcode.InternalError, Message: "internal error: " + err.Error()}
}

// Describe converts an engine error into an error for the client, using the table in the variable conditions.
func (x *Explainer) Describe(e *engine.Error) *pgerror.Error {
	snapshot, remote := x.catalog.Snapshot(), false
	if desc, ok := snapshot.StreamByID(e.Stream); ok {
		self, _ := snapshot.Node(x.node)
		remote = !slices.Contains(desc.Config.Members, self.ID)
		known := *e
		known.Name, known.Consumer = cmp.Or(e.Name, desc.Name), desc.Consumer != nil
		if e.Kind == engine.KindNoStream { // its members are starting or stopping, or have not heard of it yet
			known.Kind = engine.KindNoQuorum
		}
		if e.Kind == engine.KindUnknown && e.Op == "append" && desc.Shared {
			known.Hint = cmp.Or(e.Hint, HintSharedUnknown)
		}
		e = &known
	}
	d := described{Error: e, remote: remote}
	switch {
	case d.Name != "":
		d.stream = `"` + quote.Line(d.Name) + `"`
	case e.Stream == replication.SystemStream:
		d.stream = `"` + state.SystemName + `"`
	default:
		d.stream = fmt.Sprintf("number %d", uint64(e.Stream))
	}
	if n, ok := snapshot.NodeByID(e.Node); ok {
		d.node = quote.Line(n.Name)
	}
	if e.Kind == engine.KindDiskFull {
		d.full = x.fullDisks(e.Stream)
	}
	c, ok := conditions[e.Kind]
	if !ok {
		c = conditions[engine.KindInternal]
	}
	if own, ok := consumerConditions[e.Kind]; ok && e.Consumer {
		own.code = cmp.Or(own.code, c.code)
		c = own
	}
	out := &pgerror.Error{Code: c.code, Message: c.message(d), Detail: e.Detail, Hint: e.Hint}
	switch e.Kind {
	case engine.KindEntryExists:
		out.Schema, out.Table, out.Constraint = "public", e.Name, pgname.PrimaryKey(e.Name)
		fallthrough
	case engine.KindHole:
		out = out.WithFact("last_entry_id", uint64(e.Tail))
	case engine.KindTrimmed:
		out.Schema, out.Table, out.Column, out.Constraint = "public", e.Name, "entry_id", trimmedConstraint
		out = out.WithFact("first_entry_id", uint64(e.First))
	}
	if c.detail != nil {
		out.Detail = c.detail(d)
	}
	if c.hint != nil && out.Hint == "" {
		out.Hint = c.hint(d)
	}
	x.blameSlowness(out, d)
	return withConsumerFacts(out, e)
}

// keepDatabaseLogs is a warning that is added after the advice to trim streams.
const keepDatabaseLogs = "Do not trim a database's log, such as a stream of Replicate: it may have the only snapshot."

// ErrStoredQuota returns the error for an exceeded storage quota. It has the SQLSTATE of a full disk, because programs
// already know how to wait and retry after that error.
func ErrStoredQuota(stream string, excess quota.Excess) error {
	told := pgerror.Newf(pgerrcode.DiskFull, "the owner of stream \"%s\" has reached its quota of stored bytes", quote.Line(stream)).
		WithDetail("The streams of role \"%s\" take %s, and its max_stored_bytes is %s.",
			quote.Line(excess.Role), size.Text(excess.Stored), size.Text(excess.Limit)).
		WithHint("Nothing was appended. TRIM STREAM and DROP STREAM give back space. If there is an archive, both delete "+
			"its entries too, which a lower local_bytes does not. "+
			"A superuser can raise the quota with ALTER ROLE %s SET max_stored_bytes. %s", quote.Name(excess.Role), keepDatabaseLogs)
	if excess.Indexes > 0 {
		told.Detail += " Their indexes take " + size.Text(excess.Indexes) + "."
	}
	return told
}
