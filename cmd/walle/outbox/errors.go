package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
)

// exitConflict is the exit code after a relay.Conflict.
const exitConflict = 4

// SQLSTATEs that the command acts on.
const (
	codeDuplicate   = "23505"
	codeDenied      = "42501"
	codeNoColumn    = "42703"
	codeTypeExists  = "42710"
	codeShared      = "42809"
	codeNoRelation  = "42P01"
	codeTableExists = "42P07"
	codeHeld        = "55P03"
)

// These errors end only the current session, and the relay then starts a new one.
var (
	errStateChanged = errors.New("the state has changed: another relay has taken over, or commits are lost")
	errAltered      = errors.New("the columns have changed")
)

// A problem stops the command, because only the user can solve it.
type problem struct{ text, detail, hint string }

func (p *problem) Error() string {
	if p.detail == "" {
		return p.text + "\nHINT: " + p.hint
	}
	return p.text + "\nDETAIL: " + p.detail + "\nHINT: " + p.hint
}

// isPermanent reports whether another session would fail in the same way.
func isPermanent(err error) bool {
	return errors.As(err, new(*problem)) || errors.As(err, new(*relay.Conflict)) ||
		// The classes of errors about statements, logins, privileges and triggers.
		isAboutValues(err) || hasClass(err, "0A", "28", "3D", "3F", "42", "P0")
}

// isAboutValues reports whether a value is invalid, violates a constraint or exceeds a limit.
func isAboutValues(err error) bool { return hasClass(err, "22", "23", "54") }

func hasClass(err error, classes ...string) bool {
	code := client.Code(err)
	return len(code) == 5 && slices.Contains(classes, code[:2])
}

// A sideError is an error that names its source, PostgreSQL or WALLE.
type sideError struct{ error }

func (e sideError) Unwrap() error { return e.error }

// at adds the name of a side to an error, unless the error already names one.
func at(side string, err error) error {
	switch {
	case err == nil || errors.As(err, new(*problem)) || errors.As(err, new(sideError)):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return sideError{fmt.Errorf("%s has not answered in time: %w", side, err)}
	}
	return sideError{fmt.Errorf("%s: %w", side, err)}
}

func (o *options) explain(err error) error {
	if c, ok := errors.AsType[*relay.Conflict](err); ok {
		return &exit.Error{Code: exitConflict, Err: explainConflict(o.table, c)}
	}
	return client.Explain(err)
}

const reusedIDs = "Go by their values, because new rows may have the same ids. "

func explainConflict(table string, c *relay.Conflict) *problem {
	stream, tail := c.Claim.Name, c.Claim.Tail.Entry
	known := c.State.After.Entry // the last entry that surely came from the table
	if c.HasEnd {
		known = c.State.End.Entry
	}
	p := &problem{text: fmt.Sprintf("stream %q ends with entry %d, and table %s was relayed up to entry %d", stream, tail, table, known)}
	switch {
	case c.State.Stream == "":
		p.text = fmt.Sprintf("stream %q has %s, of which table %s has no record", stream, entries(1, tail), table)
		p.detail = "Another table or program feeds the stream, or the table's state is lost."
		p.hint = "Give each table a stream of its own. If you have renamed the table, drop its new state table, and rename the old one. "
	case tail < known:
		p.detail = fmt.Sprintf("The stream lacks %s. Those rows are no longer in the table.", entries(tail+1, known))
		p.hint = "Restore the stream from a later backup, or insert the rows again. "
	case !c.HasAfter && !c.HasEnd:
		p.detail = fmt.Sprintf("Entry %d is trimmed, or is not the one that was relayed. Either side may have lost commits.", known)
		p.hint = "Compare the stream with the database, and delete the rows from the table that the stream has. " + reusedIDs
	case tail > known:
		p.detail = fmt.Sprintf("PostgreSQL has no record of %s. It has lost commits, or another program has appended.", entries(known+1, tail))
		p.hint = "Delete the rows from the table that are among those entries, or they will be appended again. " + reusedIDs
	default:
		p.detail = "No entry is missing."
	}
	if c.State.After != c.State.End && !c.HasEnd && tail > known { // the stream may have the batch, trimmed or under a later term
		p.hint += fmt.Sprintf("The state table also holds the rows that were meant for %s, and --accept appends them. "+
			"Read them with convert_from(batch, 'UTF8'), and set batch to NULL if they have arrived. ", entries(known+1, c.State.End.Entry))
	}
	if c.State.Stream != "" && c.State.Stream != c.Claim.Stream {
		p.text = fmt.Sprintf("stream %q is not the stream that table %s feeds: it was restored or created again", stream, table)
		if c.State.Name != stream {
			p.text = fmt.Sprintf("table %s feeds stream %q, not %q", table, c.State.Name, stream)
			p.hint = "Give each stream a table of its own. "
		}
	}
	p.hint += fmt.Sprintf("To go on with the stream as it is, run this command once with --accept %d.", tail)
	return p
}

func entries(first, last int64) string {
	if first == last {
		return fmt.Sprint("entry ", first)
	}
	return fmt.Sprintf("entries %d to %d", first, last)
}

func errStreamGone(table, stream string, state relay.State) error {
	p := &problem{
		text: fmt.Sprintf("stream %q is gone, and table %s was relayed up to its entry %d", stream, table, state.After.Entry),
		hint: "Restore the stream, or give its new name. ",
	}
	if state.Name != stream {
		p.text = fmt.Sprintf("table %s feeds stream %q, not %q", table, state.Name, stream)
		p.hint = "Give each stream a table of its own. "
	}
	p.hint += "To go on with a new stream, run this command once with --create --accept 0."
	return &exit.Error{Code: exitConflict, Err: p}
}

func errTwoTables(table, stream, writer string) error {
	return &problem{
		text:   fmt.Sprintf("stream %q is fed by a table other than %s of this database", stream, table),
		detail: fmt.Sprintf("Its writer is %q.", writer),
		hint:   "Give each table a stream of its own.",
	}
}

func errShared(stream string) error {
	return &problem{text: fmt.Sprintf("stream %q is shared, and a relay must be its stream's only writer", stream),
		hint: "Give the name of a new stream, and --create."}
}

func errStoredColumn(text string, batch relay.Batch) error {
	return &problem{
		text:   text,
		detail: "A batch that has left the table has the columns " + columnList(batch.Columns) + ".",
		hint:   "Add the column again or give it its former name, and run the relay once. Then repeat your change.",
	}
}

func errBadRow(id string, cause string) error {
	return &problem{
		text:   fmt.Sprintf("the row with id %s cannot be appended", id),
		detail: cause,
		hint: "The row is still in the table. Update or delete it there, or alter the stream's column. " +
			"To keep a value that WALLE's type lacks, change the column's type to text in the table. Then start the relay again.",
	}
}
