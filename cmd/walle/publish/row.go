package publish

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	form "github.com/walle-log/walle/cmd/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
)

// row has the values of an entry by column. nil is null.
type row map[string][]byte

// The values of --format.
const (
	formatLines = "lines"
	formatJSON  = "jsonl"
)

// takesObjects reports whether an entry is given as a JSON object, and not as the value itself.
func (t *target) takesObjects() bool { return len(t.declared) > 1 || t.inputFormat == formatJSON }

// takesBytes reports whether the stream's only column is a bytea. Its values are sent as they are: in text,
// backslashes would be escapes.
func (t *target) takesBytes() bool { return len(t.declared) == 1 && t.isBytea(t.declared[0]) }

func (t *target) isBytea(column string) bool { return t.types[column] == pgtype.ByteaOID }

// parseArguments makes a row of each argument, or one row of all if they have the form COLUMN=VALUE.
func (t *target) parseArguments(args []string) (rows []row, err error) {
	if t.beginsAssignments(args[0]) {
		if t.holdsBytes() {
			return nil, errors.New(`the stream holds bytes, and an argument is the entry itself. Leave out "data=", or ` +
				"add --format lines if it is part of the entry")
		}
		r, err := t.parseAssignments(args)
		return []row{r}, err
	}
	for i, arg := range args {
		r, err := t.parseEntry([]byte(arg))
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func (t *target) beginsAssignments(first string) bool {
	switch {
	case t.inputFormat != "":
		return false
	case len(t.declared) > 1:
		return !strings.HasPrefix(strings.TrimSpace(first), "{")
	}
	return strings.HasPrefix(first, t.declared[0]+"=")
}

// holdsBytes reports whether the stream was created without columns.
func (t *target) holdsBytes() bool { return t.takesBytes() && t.declared[0] == "data" }

func (t *target) parseAssignments(args []string) (row, error) {
	r := row{}
	for _, arg := range args {
		column, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("expected COLUMN=VALUE or a JSON object, not %q; %s", arg, t.listColumns())
		}
		if err := t.set(r, column, []byte(value)); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (t *target) listColumns() string { return "the columns are " + strings.Join(t.declared, ", ") }

func (t *target) set(r row, column string, value []byte) error {
	if _, declared := t.types[column]; !declared && column != "entry_id" {
		return fmt.Errorf("there is no column %q to append to; %s", column, t.listColumns())
	}
	if _, repeated := r[column]; repeated {
		return fmt.Errorf("column %q is given twice", column)
	}
	r[column] = value
	return nil
}

// parseEntry parses an argument or a line. The row refers to text, and does not copy it.
func (t *target) parseEntry(text []byte) (row, error) {
	switch {
	case t.inputFormat == formatLines && len(t.declared) > 1:
		return nil, errors.New("--format lines needs a stream with a single column; " + t.listColumns())
	case !t.takesObjects():
		return row{t.declared[0]: text}, t.checkValue(text)
	}
	object, err := form.ParseObject(string(text), t.isBytea)
	if err == form.ErrNoObject {
		err = fmt.Errorf("%w; %s", err, t.listColumns())
	}
	if err != nil {
		return nil, err
	}
	r := row{}
	for _, m := range object.Members {
		value, err := t.valueOf(m)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", m.Name, err)
		}
		if err := t.set(r, m.Name, value); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// valueOf returns a member as the parameter for its column.
func (t *target) valueOf(m form.Member) ([]byte, error) {
	text, null, err := m.Text(datum.OID(cmp.Or(t.types[m.Name], pgtype.TextOID)))
	if null || err != nil {
		return nil, err
	}
	if t.takesBytes() && t.isBytea(m.Name) {
		text, err = datum.ParseBytea(text)
	}
	return []byte(text), err
}

// checkValue checks the value for a stream's only column. It fails if the value looks like a whole row in JSON.
func (t *target) checkValue(value []byte) error {
	if t.inputFormat != "" || len(value) == 0 || value[0] != '{' {
		return nil
	}
	text, column := string(value), t.declared[0]
	isEntry := form.IsEntry(text)
	if !isEntry && (t.holdsBytes() || !strings.HasPrefix(strings.TrimSpace(text[1:]), `"`+column+`"`)) {
		return nil
	}
	const choice = "--format jsonl appends the value in it, and --format lines the whole text"
	object, err := form.ParseObject(text, t.isBytea)
	switch isRow := err == nil && object.HasOnly(column); {
	case isRow && isEntry:
		return errors.New("this is an entry as walle tail --json prints it. " + choice)
	case isRow:
		return fmt.Errorf("an object with only the key %q may be a row or a value. %s", column, choice)
	case isEntry:
		return errors.New("this is an entry as walle tail --json prints it, but with other columns. --format lines " +
			"appends the whole text")
	}
	return nil
}
