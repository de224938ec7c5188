package client

import (
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// schema is what followers must agree on to share entries: the stream, its declared columns and its key.
type schema struct {
	stream    int64 // the fingerprint, as in Position.Stream
	columns   []pgconn.FieldDescription
	key       int  // an index into columns, or -1
	versioned bool // rows have a version before these columns
}

// newSchema builds a schema from the columns that follow the system columns, and the name of the key, which may be
// empty.
func newSchema(fingerprint int64, columns []pgconn.FieldDescription, key string, versioned bool) schema {
	if versioned {
		columns = columns[1:]
	}
	isKey := func(c pgconn.FieldDescription) bool { return c.Name == key }
	return schema{fingerprint, columns, slices.IndexFunc(columns, isKey), versioned}
}

func (sc schema) equal(other schema) bool {
	return sc.stream == other.stream && sc.key == other.key && sc.hasColumns(other.columns)
}

func (sc schema) fits(e Entry) bool {
	columns, _ := e.Raw()
	return sc.hasColumns(columns)
}

func (sc schema) hasColumns(columns []pgconn.FieldDescription) bool {
	return slices.EqualFunc(sc.columns, columns, func(a, b pgconn.FieldDescription) bool {
		return a.Name == b.Name && a.DataTypeOID == b.DataTypeOID
	})
}

// filter says which entries a follower wants. Equal keys have equal filters.
type filter struct {
	hasKey bool
	key    string
}

var everyEntry filter

// filterOf returns the narrowest filter that an entry passes.
func (sc schema) filterOf(e Entry) filter {
	if sc.key < 0 {
		return everyEntry
	}
	_, values := e.Raw()
	return sc.filterOfBinary(values[sc.key])
}

func (sc schema) filterOfBinary(key []byte) filter {
	if sc.columns[sc.key].DataTypeOID == pgtype.NumericOID {
		key = slices.Concat(key[:6], key[8:]) // without the scale, in which 1.5 and 1.50 differ
	}
	return filter{true, string(key)}
}

// keyText returns a key as the text of a parameter.
func (sc schema) keyText(key any) (*string, error) {
	if sc.key < 0 {
		return nil, errors.New("the stream has no key")
	}
	texts, err := encodeRow(sc.columns[sc.key:], []any{key})
	if err != nil {
		return nil, err
	}
	if texts[0] == nil {
		return nil, fmt.Errorf("%v cannot be a key", key)
	}
	return new(string(texts[0])), nil
}
