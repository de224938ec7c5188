package work

import (
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/row"
)

// inputOf returns an entry as walle tail writes it into a pipe, except that a single value has no line ending.
func inputOf(e walle.Entry, whole bool) []byte {
	r := rowOf(e)
	switch {
	case whole:
		return r.AppendEntry(nil)
	case len(r.Declared().Fields) > 1:
		return r.Declared().AppendObject(nil)
	}
	value, _ := r.Declared().Line() // it need not fit a line
	return value
}

// rowOf returns all columns of an entry that was received as text.
func rowOf(e walle.Entry) row.Row {
	r := row.Row{Types: pgtype.NewMap()}
	add := func(name string, oid uint32, value any) {
		r.Fields = append(r.Fields, pgconn.FieldDescription{Name: name, DataTypeOID: oid})
		r.Values = append(r.Values, fmt.Append(nil, value))
	}
	add("entry_id", pgtype.Int8OID, e.Entry)
	add("term", pgtype.Int8OID, e.Term)
	add("appended_at", pgtype.TimestamptzOID, e.Time.UTC().Format("2006-01-02 15:04:05.999999-07"))
	if e.Version != 0 {
		add("version", pgtype.Int8OID, e.Version)
	}
	fields, values := e.Raw()
	r.Fields, r.Values = append(r.Fields, fields...), append(r.Values, values...)
	return r
}
