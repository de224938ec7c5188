package table

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// nextLine reads a record of JSON Lines or of Lines. It returns a zero record for a blank line that is skipped.
func (f *file) nextLine() (record, error) {
	if f.whole.verbatim {
		return f.nextVerbatim()
	}
	l, err := f.takeLine()
	if err != nil {
		return record{}, err
	}
	switch {
	case isBlank(l.text) && (f.Format != Lines || !f.KeepEmpty):
		f.tally.Empty++
		return record{}, nil
	case f.Format == Lines:
		return f.wholeLine(l.number, l.text), nil
	}
	object, err := f.parseObject(l.text)
	if err != nil {
		return record{}, lineError(l.number, "%w", err)
	}
	f.cells = f.cells[:0]
	for _, members := range [][]row.Member{object.System, object.Members} {
		for i, m := range members {
			f.cells = append(f.cells, cell{name: m.Name, quoted: m.IsString(), json: &members[i], null: f.isNullString(m)})
		}
	}
	return record{l.number, f.cells}, nil
}

// isNullString reports whether a JSON member is a string that --null names. An empty string never counts as null,
// because --null with an empty argument only says that \N is ordinary text.
func (f *file) isNullString(m row.Member) bool {
	if f.Null == nil || !m.IsString() {
		return false
	}
	text, _, _ := m.Text(datum.TextOID) // any error is reported later, when the cell is read
	return text != "" && slices.Contains(f.Null, text)
}

func (f *file) takeLine() (line, error) {
	if f.elements != nil {
		defer f.elements.discard()
		return f.elements.peek()
	}
	l, err := f.lines.peek(0)
	if err == nil {
		f.lines.discard(1)
	}
	return l, err
}

// parseObject parses a line as a JSON object. If the line is not one, the error explains what it is instead.
func (f *file) parseObject(line string) (row.Object, error) {
	if err := checkText(line); err != nil {
		return row.Object{}, err
	}
	object, err := row.ParseObject(line, f.isBytea)
	switch text := strings.TrimSpace(line); {
	case err != row.ErrNoObject:
	case text == "{":
		err = errors.New("this is indented JSON. If each object is a row, add --format json. If the rows are an array " +
			"under a key, extract that first: jq .KEY")
	case text[0] == '[':
		err = errors.New("this is a JSON array. If it has an object for each row, add --format json")
	default:
		_, err = datum.ParseRawJSON(line)
		err = cmp.Or(plain(err), fmt.Errorf("%s is not a JSON object", shown(text)))
	}
	return object, err
}

// read sets the text of a JSON cell, for a column of type t.
func (c *cell) read(t datum.OID) (err error) {
	if c.json == nil || c.null {
		return nil
	}
	if c.text, c.null, err = c.json.Text(t); err != nil {
		return err
	}
	return checkText(c.text)
}

// isRow reports whether the first line is a row for a stream whose only column is JSON, and not that column's value.
func (f *file) isRow(columns *names) (bool, error) {
	first, _ := f.firstText()
	object, err := row.ParseObject(first.text, f.isBytea)
	other := func(m row.Member) bool { return !columns.has(m.Name) }
	switch {
	case f.Objects == AsDocuments, isBlank(first.text):
		return false, nil
	case err != nil, len(object.Members) > 1, slices.ContainsFunc(object.Members, other):
		f.say(fmt.Sprintf("each document is appended whole to column %q", columns.all[0]))
		return false, nil
	case object.System != nil && !f.IgnoreUnknown:
		return false, lineError(first.number, "this is an entry as walle tail --json prints it. --ignore-unknown "+
			"appends the value in it, and --format lines the whole text")
	}
	f.say(fmt.Sprintf("line %d has no key but %q, so the lines are read as rows. --format lines appends them whole",
		first.number, columns.all[0]))
	return true, nil
}

func isJSON(t datum.OID) bool { return t == datum.JSONOID || t == datum.JSONBOID }

// plain returns an error of package datum without its SQLSTATE, and with its detail.
func plain(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok {
		return err
	}
	told = told.Printable()
	text := datum.CutName(told.Message, 200)
	if told.Detail != "" {
		text += ". " + datum.CutName(told.Detail, 200)
	}
	return errors.New(text)
}
