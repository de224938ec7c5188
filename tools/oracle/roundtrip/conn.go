package roundtrip

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// patience is a generous timeout, which only a case that hangs reaches.
const patience = 5 * time.Minute

// A statement is SQL with its input.
type statement struct {
	sql                       string
	params                    []value
	paramTypes                []uint32 // the server infers the types that are 0 or missing
	paramFormat, resultFormat int16
	copied                    [][]byte // the messages of COPY FROM
}

// A result is the combined output of some statements.
type result struct {
	names  []string
	binary []bool // whether each column is in binary format; nil if all are text
	rows   [][]value
	copied []byte // the output of COPY TO
}

// A request is a series of messages that are sent without waiting for answers. It exists because pgconn cannot put
// COPY into a pipeline.
type request struct {
	bytes   []byte
	answers int    // how many ReadyForQuery messages the server answers with
	parsed  string // the SQL of the current unnamed statement
}

func (r *request) add(m pgproto3.FrontendMessage) { r.bytes = must(m.Encode(r.bytes)) }

// addBatch adds statements that form one implicit transaction. It uses the simple protocol if that is wanted and possible.
func (r *request) addBatch(simple bool, list ...statement) {
	r.answers++
	if simple && !slices.ContainsFunc(list, func(s statement) bool { return s.params != nil || s.resultFormat != 0 }) {
		r.parsed = ""
		r.add(&pgproto3.Query{String: joined(list, "; ", func(s statement) string { return s.sql })})
		for _, s := range list {
			r.addCopied(s)
		}
		return
	}
	for _, s := range list {
		if s.sql != r.parsed { // otherwise reuse the statement, which tests the state that its plan has kept
			r.parsed = s.sql
			r.add(&pgproto3.Parse{Query: s.sql, ParameterOIDs: s.paramTypes})
		}
		r.add(&pgproto3.Bind{Parameters: s.params, ParameterFormatCodes: []int16{s.paramFormat}, ResultFormatCodes: []int16{s.resultFormat}})
		r.add(&pgproto3.Describe{ObjectType: 'P'})
		r.add(&pgproto3.Execute{})
		r.addCopied(s)
	}
	r.add(&pgproto3.Sync{})
}

func (r *request) addCopied(s statement) {
	for _, data := range s.copied {
		r.add(&pgproto3.CopyData{Data: data})
	}
	if s.copied != nil {
		r.add(&pgproto3.CopyDone{})
	}
}

// send returns the answers to the request. After an error, the connection is closed.
func (r *request) send(conn *pgconn.PgConn) (res result, err error) {
	if err := conn.Conn().SetDeadline(time.Now().Add(patience)); err != nil {
		return res, err
	}
	written := make(chan error)
	go func() { // the server may stop reading until its answers are read
		_, err := conn.Conn().Write(r.bytes)
		written <- err
	}()
	for i := 0; i < r.answers && err == nil; i++ {
		err = res.receive(conn)
	}
	if err != nil {
		conn.Conn().Close()
	}
	return res, errors.Join(err, <-written)
}

// receive reads up to a ReadyForQuery.
func (res *result) receive(conn *pgconn.PgConn) error {
	for {
		message, err := conn.ReceiveMessage(context.Background())
		if err != nil {
			return err
		}
		switch m := message.(type) {
		case *pgproto3.RowDescription:
			res.names = mapped(m.Fields, func(f pgproto3.FieldDescription) string { return string(f.Name) })
			res.binary = mapped(m.Fields, func(f pgproto3.FieldDescription) bool { return f.Format == pgproto3.BinaryFormat })
		case *pgproto3.DataRow:
			res.rows = append(res.rows, mapped(m.Values, bytes.Clone))
		case *pgproto3.CopyData:
			res.copied = append(res.copied, m.Data...)
		case *pgproto3.ErrorResponse:
			return pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			return nil
		}
	}
}

// extend adds the rows of another result with the same columns.
func (res *result) extend(more result) {
	res.names, res.binary, res.rows = more.names, more.binary, append(res.rows, more.rows...)
}

// values returns the values of the named column, or nil if there is no such column.
func (res *result) values(name string) []value {
	i := slices.Index(res.names, name)
	if i < 0 {
		return nil
	}
	return mapped(res.rows, func(row []value) value { return row[i] })
}
