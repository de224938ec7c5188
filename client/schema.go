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
	stream    int64 // as in Position
	columns   []pgconn.FieldDescription
	key       int  // an index into columns, or -1
	versioned bool // rows have a version before these columns
}

func (s stream) schema(conn *conn, fingerprint int64) (schema, error) {
	r, err := conn.query("SELECT key, writers FROM walle.streams WHERE name = $1 AND key IS NOT NULL", s)
	if err != nil && !hasCode(err, codeNoColumn) { // the first releases have no keys
		return schema{}, err
	}
	sc := schema{stream: fingerprint, key: -1}
	if sc.columns, err = s.columns(conn); err != nil || r.row == nil {
		return sc, err
	}
	if sc.versioned = string(r.row[1]) == "any"; sc.versioned {
		sc.columns = sc.columns[1:]
	}
	sc.key = slices.IndexFunc(sc.columns, func(c pgconn.FieldDescription) bool { return c.Name == string(r.row[0]) })
	if sc.key < 0 {
		return sc, temporaryError{errors.New("the key was renamed meanwhile")}
	}
	return sc, nil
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

// parseKey returns a key as the text of a parameter, and as a filter. The node parses the text, so that the filter
// matches the same entries as a condition in SQL.
func (sc schema) parseKey(conn *conn, key any) (text string, wanted filter, err error) {
	if sc.key < 0 {
		return "", wanted, errors.New("the stream has no key")
	}
	texts, err := encodeRow(sc.columns[sc.key:], []any{key})
	if err != nil {
		return "", wanted, err
	}
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	keyType, known := types.TypeForOID(sc.columns[sc.key].DataTypeOID)
	if texts[0] == nil || !known {
		return "", wanted, fmt.Errorf("%v cannot be a key", key)
	}
	r, err := conn.query("SELECT $1::"+keyType.Name, string(texts[0]))
	if err != nil {
		return "", wanted, err
	}
	return string(texts[0]), sc.filterOfBinary(r.row[0]), nil
}
