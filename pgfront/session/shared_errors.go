package session

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

const (
	problemPartial     = "already exists, but other rows of the transaction are new"
	hintSharedNoQuorum = failure.NothingAppended + "Try again, or on another node. " +
		"walle.replicas shows which members answer."
)

// explainShared returns the error for a group that a sequencer has not appended. Any goroutine may call it.
func (n *Node) explainShared(desc *state.Desc, rules []rowRule, err error) error {
	if refused, ok := errors.AsType[*sequencer.VersionError](err); ok {
		if now, ok := n.cfg.Catalog.Snapshot().StreamByID(desc.ID); ok && now.Name == desc.Name {
			desc = &now // the key may have been widened since the group's first row
		}
		counted := refused.Row < len(rules) && rules[refused.Row].counted
		if refused.Further != 0 {
			return errFurtherKey(desc, refused, counted)
		}
		return errVersion(desc, engine.KindOf(err), refused, counted)
	}
	if errors.Is(err, sequencer.ErrBehind) {
		return errBehind().WithCause(sequencer.ErrBehind).
			WithDetail("The session's appends to stream \"%s\" keep their order.", desc.Name).
			WithHint(failure.NothingAppended + "Handle the earlier error, then send this append again.")
	}
	failed, ok := errors.AsType[*engine.Error](err)
	if !ok || errors.Is(err, catalog.ErrPending) {
		return err
	}
	told := *failed
	switch told.Name = desc.Name; told.Kind {
	case engine.KindNoStream:
		return n.errNameLost(desc.Name)
	case engine.KindMoving:
		return errRowsOutdated(desc.Name)
	case engine.KindFenced:
		return errWriterFenced(desc.Name)
	case engine.KindUnknown:
		told.Hint = failure.HintSharedUnknown
	case engine.KindNoQuorum:
		told.Hint = hintSharedNoQuorum
		if sequencer.LacksCatalog(failed) {
			told.Stream, told.Hint = replication.SystemStream, failure.NothingAppended+failure.ErrNoOverview.Hint
		}
	}
	return &told
}

// errBehind returns the base error for an append that fails only because an earlier one has. Callers add the details.
func errBehind() *pgerror.Error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "an earlier append of this pipeline has failed")
}

// ExplainSequencer is like explainShared, but for a request that is not the transaction's group.
func (n *Node) ExplainSequencer(desc *state.Desc, err error) error {
	return n.explainShared(desc, nil, err)
}

// errRowsOutdated is the error for rows that this node encoded with outdated columns.
func errRowsOutdated(stream string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "the columns of stream \"%s\" have changed", stream).
		WithDetail("This node had not heard of the change when it made the rows.").
		WithHint(failure.NothingAppended + "Repeat the transaction.")
}

// errUndecided is the error for a dry run that got no answer.
func errUndecided(desc *state.Desc) error {
	return &engine.Error{Op: "append", Stream: desc.ID, Kind: engine.KindNoQuorum, Hint: hintSharedNoQuorum,
		Detail: "The sequencer did not say whether the rows have conflicts."}
}

// errNameLost is the error for rows whose stream was dropped or renamed before they were appended.
func (n *Node) errNameLost(name string) error {
	if _, exists := n.cfg.Catalog.Snapshot().Stream(name); exists {
		return pgerror.Newf(pgerrcode.SerializationFailure, "stream \"%s\" was replaced by another of that name", name).
			WithHint(failure.NothingAppended + "Repeat the transaction.")
	}
	return pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", name).
		WithHint(failure.NothingAppended + "The stream was dropped or renamed.")
}

func errUnexpectedStream(desc *state.Desc, expected string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "stream \"%s\" is not the expected one", desc.Name).
		WithDetail("Its stream_id is %d, and shared_stream_id is %s.", desc.ID, expected).
		WithHint(failure.NothingAppended + "Look the stream up in walle.streams, or reset shared_stream_id.")
}

// errVersion is the error for a version that exists, or would leave a hole. Programs read the current version from the
// error's facts, or from the end of its DETAIL. The parameter counted has the same meaning as rowRule.counted.
func errVersion(desc *state.Desc, kind engine.Kind, e *sequencer.VersionError, counted bool) error {
	told, problem := errDuplicate(desc), "already exists"
	told.Hint = failure.NothingAppended + "Read the key's new entries, then try again with the next version."
	if desc.Schema.IsUnique() {
		told.Hint = failure.NothingAppended + fmt.Sprintf("To skip keys that exist, use ON CONFLICT (%s) DO NOTHING.",
			quote.Name(desc.Schema.Columns[desc.Schema.Key-1].Name))
	}
	told.Hint = cmp.Or(hintCounterBehind(desc, desc.Schema.Key), told.Hint)
	switch {
	case kind == engine.KindHole:
		told.Code, problem = pgerrcode.InvalidParameterValue, "is not the next version"
		told.Message = fmt.Sprintf("version %d would leave a hole in stream \"%s\"", e.Given, desc.Name)
		told.Hint = failure.NothingAppended + "Give a key's versions in order, or leave them out to get the next ones."
	case counted:
		makeConcurrent(told)
	case max(e.Given, 1) > e.Current:
		problem = "is also in an earlier row"
	case e.Differs:
		problem = "already exists with different values"
	case e.Partial:
		told.Hint, problem = hintPartial(desc.Name), problemPartial
	}
	if desc.Schema.Table && desc.Schema.IsUnique() {
		return told.WithDetail("%s %s.", describeKey(desc, e.Key, e.Given), problem).WithFact("current_version", e.Current)
	}
	return told.WithDetail("%s %s. The current version is %d.", describeKey(desc, e.Key, e.Given), problem, e.Current).
		WithFact("current_version", e.Current)
}

// errFurtherKey is errVersion for a further key, that is, a unique key other than the stream's main key. The error
// names no column and no current version, since the client libraries would mistake it for a conflict on the main key.
func errFurtherKey(desc *state.Desc, e *sequencer.VersionError, counted bool) error {
	if e.Further > len(desc.Schema.Keys) {
		return errRowsOutdated(desc.Name)
	}
	key := desc.Schema.FurtherKey(e.Further)
	told := errUniqueViolation(desc.Name, key.Name).WithDetail("%s already exists.", rowcodec.DescribeKey(key, e.Key)).
		WithHint(failure.NothingAppended + "To skip such rows, use ON CONFLICT with the columns of this key, and DO NOTHING.")
	told.Hint = cmp.Or(hintCounterBehind(desc, key.UniqueKey.Columns...), told.Hint)
	if counted {
		makeConcurrent(told)
	}
	return told
}

// hintCounterBehind returns the hint for a duplicate in a key that has the table's counter among its columns, and
// otherwise "". The advice to use ON CONFLICT would make the program discard new rows. Columns count from 1.
func hintCounterBehind(desc *state.Desc, columns ...int) string {
	counter, ok := desc.Schema.CounterIndex()
	if !ok || !slices.Contains(columns, counter+1) {
		return ""
	}
	sequence, _ := sequenceOf(desc)
	return failure.NothingAppended + fmt.Sprintf("If rows have given their own numbers, move the counter past them: SELECT setval(%s, max(%s)) FROM %s.",
		quote.Literal(quote.Name(sequence)), quote.Name(desc.Schema.Columns[counter].Name), quote.Name(desc.Name))
}

// makeConcurrent turns a duplicate-key error into a serialization failure. It is for a row that ON CONFLICT has
// already reported as inserted.
func makeConcurrent(told *pgerror.Error) {
	told.Code, told.Message = pgerrcode.SerializationFailure, "could not serialize access due to concurrent insert"
	told.Hint = failure.NothingAppended + "Repeat the transaction."
}

// hintPartial is the hint for a group with both existing and new rows. It must not simply advise new versions: a
// program that repeats its own rows would then append them twice.
func hintPartial(stream string) string {
	return failure.NothingAppended + "A transaction is a retry as a whole, or new as a whole. " +
		"If the existing row is from an earlier attempt of yours, keep the versions, and send each row by itself, or run " +
		"ALTER STREAM " + quote.Name(stream) + " SET (retries = 'row'). Otherwise read the key's new entries, and decide again."
}

// isHole reports whether err is the error that errVersion returns for a version that would leave a hole.
func isHole(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return ok && told.Code == pgerrcode.InvalidParameterValue && told.Column == state.VersionColumn
}

// errDuplicate returns the base error for a version that already exists. Callers add the details.
func errDuplicate(desc *state.Desc) *pgerror.Error {
	told := errUniqueViolation(desc.Name, pgcatalog.IndexesOf(StreamDesc(*desc))[1].Name())
	told.Column = state.VersionColumn
	return told
}

func errUniqueViolation(stream, constraint string) *pgerror.Error {
	told := pgerror.Newf(failure.CodeOf(engine.KindEntryExists),
		"duplicate key value violates unique constraint \"%s\"", constraint)
	told.Schema, told.Table, told.Constraint = SchemaPublic, stream, constraint
	return told
}

// describeKey returns the beginning of a DETAIL about a version of a key. It is worded like PostgreSQL's DETAIL about a
// unique index.
func describeKey(desc *state.Desc, stored []byte, version int64) string {
	key := &desc.Schema.Columns[desc.Schema.Key-1]
	name, value := quote.Name(key.Name), rowcodec.KeyText(key, stored)
	if desc.Schema.IsUnique() {
		return fmt.Sprintf("Key (%s)=(%s)", name, value)
	}
	return fmt.Sprintf("Key (%s, version)=(%s, %d)", name, value, version)
}

var errResultHeld = pgerror.Newf(pgerrcode.FeatureNotSupported,
	"the result of an INSERT into a shared stream is not known before its transaction ends").
	WithDetail("With RETURNING or ON CONFLICT, the result depends on the append. Nothing was appended.").
	WithHint("End the transaction first: send Sync instead of Flush, or make the INSERT a query of its own.")

var errTooMuchHeld = pgerror.Newf(pgerrcode.ProgramLimitExceeded,
	"too much output waits for an INSERT into a shared stream").
	WithDetail("With RETURNING or ON CONFLICT, all later results of the transaction wait too. Nothing was appended.").
	WithHint("Run the large query in a transaction of its own.")

// errUnassigned is the error for a query that depends on a column, such as entry_id, that the transaction's own rows
// get only at the commit.
func errUnassigned(stream, column string) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported,
		"the rows that this transaction has inserted into stream \"%s\" have no %s yet", stream, column).
		WithDetail("They get it at the commit. Until then a query can list it as null, but cannot compare, sort or compute with it.").
		WithHint("Run the query before the INSERT or after COMMIT, or use only the other columns.")
}

// errUncheckedVersions is the error for a request whose result is Unchecked.
func errUncheckedVersions(desc *state.Desc, req sequencer.Request, r sequencer.Result) error {
	switch {
	case r.First != 0: // the sequencer runs an older release that ignores MustCompare
		return &engine.Error{Op: "append", Stream: desc.ID, Kind: engine.KindUnknown,
			Detail: "Some rows were appended, and others could not be compared with their entries."}
	case req.NeedsHistories:
		return pgerror.Newf(pgerror.Unverifiable, "cannot check a version in stream \"%s\", which is trimmed", desc.Name).
			WithDetail("A key that has lost all its entries would accept version 1 again.").
			WithHint("If keys may start again, run ALTER STREAM %s SET (expiring_keys = true). Otherwise give no version.",
				quote.Name(desc.Name))
	}
	return pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT cannot compare a row with a trimmed version of stream \"%s\"", desc.Name).
		WithDetail("The key has had this version, but its entry is gone.").WithHint(HintNotCompared).WithFact("compared", false)
}

func errWriterFenced(stream string) error {
	return pgerror.Newf(failure.CodeOf(engine.KindFenced), "this writer of stream \"%s\" was fenced by SETTLE STREAM", stream).
		WithDetail("Once a name is settled, only the session that has settled it last can append under that name.").
		WithHint(failure.NothingAppended+"To take the name over, run SETTLE STREAM %s WRITER current_setting('shared_writer').",
			quote.Name(stream))
}
