package client

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// layout describes the declared columns of a shared stream. A column's name never passes to another column. So the
// same events produce the same rows in all layouts of a stream, unless one of their columns is dropped: see
// positions.
type layout struct {
	stream   stream
	identity identity // the stream that had the name when the layout was read
	columns  []pgconn.FieldDescription
	key      int  // index of the key's column, or -1
	unique   bool // each key has one entry
}

func (s stream) layout(conn *conn) (layout, error) {
	id, err := s.identify(conn)
	if err != nil {
		return layout{}, err
	}
	columns, err := s.columns(conn)
	if err != nil {
		return layout{}, err
	}
	shared, key, err := s.sharing(conn)
	switch {
	case err != nil:
		return layout{}, err
	case !shared:
		return layout{}, fmt.Errorf("stream %q is not shared: use Campaign, or create it WITH (writers = 'any')", string(s))
	case key == "":
		return layout{s, id, columns, -1, false}, nil
	}
	i := slices.IndexFunc(columns, func(c pgconn.FieldDescription) bool { return c.Name == key })
	if i < 1 || columns[0].Name != "version" {
		return layout{}, temporaryError{errors.New("the stream's columns have just changed")}
	}
	unique, err := s.hasUniqueKey(conn)
	return layout{s, id, columns[1:], i - 1, unique}, err
}

// versionOf returns the version that an event must get, or 0 if any version is acceptable.
func (l layout) versionOf(e Event) int64 {
	if l.unique && e.Version == 0 {
		return 1
	}
	return e.Version
}

// canRepeat reports whether the stream would recognize all the events as duplicates if they were sent again.
func (l layout) canRepeat(events []Event) bool {
	return !slices.ContainsFunc(events, func(e Event) bool { return l.versionOf(e) == 0 })
}

// mustBeOf returns an error unless l describes the stream that currently has the name. The parameter now identifies
// that stream.
func (l layout) mustBeOf(now identity) error {
	if l.identity != now {
		return fmt.Errorf("the name %q has passed to another stream", string(l.stream))
	}
	return nil
}

// shape holds the properties of an event that determine the text of its INSERT.
type shape struct {
	values     int  // how many of the columns it gives
	binary     bool // its only value is Event.Data
	versioned  bool // its version follows the values
	idempotent bool
	returning  bool
	defaults   string // a byte for each value up to the last Default: 1 if the value is Default, else 0
}

func (s shape) isDefault(column int) bool { return column < len(s.defaults) && s.defaults[column] == 1 }

// param returns the index of the parameter for a column.
func (s shape) param(column int) int {
	return column - strings.Count(s.defaults[:min(column, len(s.defaults))], "\x01")
}

// defaultsOf returns shape.defaults.
func defaultsOf(values []any) (defaults string) {
	for i, v := range values {
		if v == Default {
			defaults += strings.Repeat("\x00", i-len(defaults)) + "\x01"
		}
	}
	return defaults
}

type encodedEvent struct {
	shape
	params [][]byte
}

var errMismatch = errors.New("the event does not fit the stream")

// encode copies events into a batch. If the parameter repeated is set, every event is treated as idempotent.
func (l layout) encode(events []Event, repeated bool) (*batch, error) {
	if slices.ContainsFunc(events, func(e Event) bool { return e.Idempotent }) && !l.canRepeat(events) {
		return nil, fmt.Errorf("%w: an idempotent event needs a Version, and so do those that are published with it",
			errMismatch)
	}
	b := &batch{rows: make([]encodedEvent, len(events)), done: make(chan struct{})}
	size := 0
	for i, e := range events {
		params, err := l.encodeValues(e)
		if err != nil {
			return nil, err
		}
		for _, p := range params {
			size += len(p)
		}
		s := shape{values: max(len(e.Values), 1), defaults: defaultsOf(e.Values), binary: len(e.Values) == 0, returning: i == len(events)-1}
		if version := l.versionOf(e); version != 0 {
			s.versioned, s.idempotent = true, repeated || e.Idempotent
			params = append(params, strconv.AppendInt(nil, version, 10))
		}
		b.rows[i] = encodedEvent{s, params}
	}
	// A node ends a session that sends far too much, which would leave the outcomes of other calls unknown.
	if size > maxGroupBytes {
		return nil, fmt.Errorf("events of %d bytes exceed the limit of %d bytes", size, maxGroupBytes)
	}
	return b, nil
}

func (l layout) encodeValues(e Event) ([][]byte, error) {
	switch {
	case e.Version != 0 && l.key < 0:
		return nil, fmt.Errorf("%w: it has a Version, but stream %q has no key", errMismatch, string(l.stream))
	case len(e.Values) == 0 && l.key < 0 && (holdsBytes(l.columns) || e.Data != nil && beginsWithBytes(l.columns)):
		return [][]byte{append([]byte{}, e.Data...)}, nil
	case len(e.Values) == 0 || len(e.Values) > len(l.columns):
		return nil, fmt.Errorf("%w: it has %d Values, and stream %q has %s",
			errMismatch, len(e.Values), string(l.stream), columnList(l.columns))
	}
	columns, values := l.columns, e.Values
	for i, v := range slices.Backward(e.Values) {
		if v == Default {
			columns, values = slices.Concat(columns[:i], columns[i+1:]), slices.Concat(values[:i], values[i+1:])
		}
	}
	return encodeRow(columns, values)
}

// insert returns the statement for events of a shape.
func (l layout) insert(s shape) string {
	columns, count := columnList(l.columns[:s.values]), s.values
	if s.versioned {
		columns, count = columns+", version", count+1
	}
	params := make([]string, count)
	for i := range params {
		params[i] = "DEFAULT"
		if !s.isDefault(i) {
			params[i] = fmt.Sprint("$", s.param(i)+1)
		}
	}
	sql := fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", l.stream.sql(), columns, strings.Join(params, ", "))
	if s.idempotent {
		sql += " ON CONFLICT DO NOTHING"
	}
	switch {
	case s.returning && l.key >= 0:
		sql += " RETURNING entry_id, term, version"
	case s.returning:
		sql += " RETURNING entry_id, term"
	}
	return sql
}
