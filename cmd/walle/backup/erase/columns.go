package erase

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// columns says what replaces the values of a chosen entry.
type columns struct {
	fields map[int][]byte // by their index in the row
	width  int            // how many columns are declared. With none, field 0 is the whole entry
}

// parseColumns parses the columns to erase, and adds all dropped columns. No query shows the values of dropped
// columns, so users would forget them.
func parseColumns(list []string, s Stream) (columns, error) {
	all := columns{fields: make(map[int][]byte)}
	if s.Schema == nil {
		s.Schema = &state.Schema{Columns: []state.Column{{Name: "data", Type: uint32(datum.ByteaOID), Typmod: -1, NotNull: true}}}
	} else {
		all.width = len(s.Schema.Columns)
	}
	for _, text := range list {
		name, value := splitAssignment(text, s.Schema)
		if err := all.add(s, name, value); err != nil {
			return columns{}, fmt.Errorf("cannot erase column %q: %w", name, err)
		}
	}
	for i, c := range s.Schema.Columns {
		if c.Dropped {
			all.fields[i], _ = encodeField(c, datum.Null) // a dropped column always takes null
		}
	}
	return all, nil
}

// splitAssignment reads NAME or NAME=VALUE. Both parts may contain "=", so the longest matching column name wins.
func splitAssignment(text string, schema *state.Schema) (name string, value *string) {
	name, _, _ = strings.Cut(text, "=")
	for _, c := range schema.Columns {
		if len(c.Name) > len(name) && strings.HasPrefix(text+"=", c.Name+"=") {
			name = c.Name
		}
	}
	if name == text {
		return name, nil
	}
	return name, new(text[len(name)+1:])
}

// add replaces a column by a value, or by null if text is nil.
func (all columns) add(s Stream, name string, text *string) error {
	i, err := erasableColumn(s, name)
	if err != nil {
		return err
	}
	c, value := s.Schema.Columns[i], datum.Null
	switch _, twice := all.fields[i]; {
	case twice:
		return errors.New("it is given twice")
	case text == nil && c.NotNull:
		return fmt.Errorf("it is NOT NULL. Give a value, as in --erase %s=VALUE", name)
	case text != nil && c.Dropped:
		return errors.New("it is dropped, so it takes no value")
	case text != nil:
		if value, err = parseValue(datum.OID(c.Type), c.Typmod, *text); err != nil {
			return err
		}
	}
	all.fields[i], err = encodeField(c, value)
	return err
}

// erasableColumn returns the index of a column. A name refers to a dropped column only if no current column has that
// name.
func erasableColumn(s Stream, name string) (int, error) {
	i := s.Schema.Index(name)
	if i < 0 {
		i = slices.IndexFunc(s.Schema.Columns, func(c state.Column) bool { return c.Name == name })
	}
	switch {
	case s.Schema.IsSystem(name):
		return 0, errors.New("it is a system column")
	case i < 0:
		var names []string
		for _, c := range rowcodec.Columns(s.Schema) {
			names = append(names, c.Name)
		}
		return 0, fmt.Errorf("the stream has only %q", names)
	case i+1 == s.Schema.Key:
		return 0, errors.New("it is the key, on which versions and the order of jobs depend. " +
			"To get rid of a key, copy the other rows into a new stream")
	case s.Consumed[i+1] != "":
		return 0, fmt.Errorf("consumer %q selects or schedules entries by it. Drop that consumer, and make a new backup",
			s.Consumed[i+1])
	}
	return i, nil
}

// parseValue reads a value as COPY does, with the default settings.
func parseValue(t datum.OID, typmod int32, text string) (v datum.Value, err error) {
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	if typmod < 0 {
		v, err = codec.Parse(t, datum.TextFormat, []byte(text))
	} else {
		v, err = codec.ParseModified(t, typmod, datum.TextFormat, []byte(text))
	}
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		err = errors.New(told.Printable().Message)
	}
	return v, err
}

// encodeField returns the field that INSERT would store for v. A null is not always stored as nil, because in an added
// column nil means the default.
func encodeField(c state.Column, v datum.Value) ([]byte, error) {
	data, err := rowcodec.New("", &state.Schema{Columns: []state.Column{c}}).Encode([]datum.Value{v})
	if err != nil {
		return nil, err
	}
	return row.Field(data, 0)
}

// replace returns the new data of an entry. All other fields keep their bytes, including the fields of unknown
// columns.
func (all columns) replace(data []byte) ([]byte, error) {
	if all.width == 0 {
		return all.fields[0], nil
	}
	b := row.NewBuilder(make([]byte, 0, len(data)))
	for i := 0; i < all.width || len(data) > 0; i++ {
		field, rest, err := row.Cut(data)
		if err != nil {
			return nil, err
		}
		if replacement, ok := all.fields[i]; ok {
			field = replacement
		}
		b.Add(field)
		data = rest
	}
	return b.Bytes(), nil
}
