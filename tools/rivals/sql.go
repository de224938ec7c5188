package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// sqlClient runs the loads on a server that speaks PostgreSQL's protocol.
type sqlClient struct {
	addr   string
	url    string
	create []string // statements after which a session can append to the log {log}
	shared bool     // all sessions append to one log
	schema schema   // the schema of the application
}

// sqlLink is a connection that pgconn sets up. Most loads then use its link directly.
type sqlLink struct {
	link
	pg *pgconn.PgConn
}

func (c *sqlClient) connect(ctx context.Context) (l sqlLink, err error) {
	cfg, err := pgconn.ParseConfig(c.url)
	if err != nil {
		return l, err
	}
	if l.link, err = dial(ctx, c.addr); err != nil {
		return l, err
	}
	conn := l.Conn
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	l.pg, err = pgconn.ConnectConfig(ctx, cfg)
	return l, err
}

// holds returns an error unless a query returns true.
func (c *sqlClient) holds(ctx context.Context, query string) error {
	l, err := c.connect(ctx)
	if err != nil {
		return err
	}
	r := l.pg.ExecParams(ctx, query, nil, nil, nil, nil).Read()
	if r.Err == nil && string(r.Rows[0][0]) != "t" {
		return fmt.Errorf("%s is false", query)
	}
	return r.Err
}

// writer returns a connection that can append to log.
func (c *sqlClient) writer(ctx context.Context, log string) (sqlLink, error) {
	l, err := c.connect(ctx)
	for i := 0; i < len(c.create) && err == nil; i++ {
		err = l.pg.Exec(ctx, strings.ReplaceAll(c.create[i], "{log}", log)).Close()
	}
	return l, err
}

func (c *sqlClient) open(ctx context.Context, log string, load appends) ([]*session, error) {
	return openEach(load.sessions, func(i int) (*session, error) {
		name := log
		if !c.shared {
			name = fmt.Sprint(log, "_", i)
		}
		l, err := c.writer(ctx, name)
		if err != nil {
			return nil, err
		}
		err = l.prepare(ctx, "INSERT INTO "+name+" (data) VALUES ($1)")
		if load.inFlight == 1 {
			return &session{entries: 1, call: l.execute}, err
		}
		var entry []byte
		return &session{
			link: l.link, inFlight: load.inFlight, entries: 1,
			encode: func(dst []byte, data noise) []byte {
				entry = data.appendTo(entry[:0], appendBytes)
				return appendExecution(dst, entry)
			},
			await: func() error { return l.awaitRows(0) },
		}, err
	})
}

const statementName = "load"

// execute runs the prepared statement through pgx. It needs no context, since dial closes the connection.
func (l sqlLink) execute(entry []byte) error {
	return l.pg.ExecPrepared(context.Background(), statementName, [][]byte{entry}, []int16{pgproto3.BinaryFormat}, nil).Read().Err
}

// prepare prepares the statement. Afterwards the connection is ready both for execute and for direct use of the link.
func (l sqlLink) prepare(ctx context.Context, statement string) error {
	if _, err := l.pg.Prepare(ctx, statementName, statement, nil); err != nil {
		return err
	}
	return l.pg.SyncConn(ctx) // after a slow write, pgconn reads in the background
}

// appendExecution appends the messages that run the prepared statement as a transaction, with binary values.
func appendExecution(dst []byte, args ...[]byte) []byte {
	formats := []int16{pgproto3.BinaryFormat}
	bind := pgproto3.Bind{PreparedStatement: statementName, Parameters: args,
		ParameterFormatCodes: formats, ResultFormatCodes: formats}
	dst, _ = bind.Encode(dst) // only huge messages fail
	dst, _ = new(pgproto3.Execute).Encode(dst)
	dst, _ = new(pgproto3.Sync).Encode(dst)
	return dst
}

// awaitRows reads the reply to an execution, which must have want rows.
func (l sqlLink) awaitRows(want int) error {
	for rows := 0; ; {
		head, err := l.take(5) // the kind, and a length that includes its own 4 bytes
		if err != nil {
			return err
		}
		kind := head[0]
		body, err := l.take(int(binary.BigEndian.Uint32(head[1:])) - 4)
		switch {
		case err != nil:
			return err
		case kind == 'D':
			rows++
		case kind == 'E':
			var refusal pgproto3.ErrorResponse
			if err := refusal.Decode(body); err != nil {
				return err
			}
			return pgconn.ErrorResponseToPgError(&refusal)
		case kind == 'Z' && rows != want:
			return fmt.Errorf("got %d rows instead of %d", rows, want)
		case kind == 'Z':
			return nil
		}
	}
}

// copyText returns rows of the given number of random bytes, in COPY's text format.
func copyText(rows, size int) []byte {
	var entry []byte
	text, data := make([]byte, 0, rows*(2*size+4)), newNoise()
	for range rows {
		entry = data.appendTo(entry[:0], size)
		text = append(hex.AppendEncode(append(text, `\\x`...), entry), '\n')
	}
	return text
}

func (c *sqlClient) copyIn(ctx context.Context, log string, text []byte) (time.Duration, error) {
	l, err := c.writer(ctx, log)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	_, err = l.pg.CopyFrom(ctx, bytes.NewReader(text), "COPY "+log+" (data) FROM STDIN")
	return time.Since(began), err
}

func (c *sqlClient) scan(ctx context.Context, log string, rows int) (time.Duration, error) {
	l, err := c.connect(ctx)
	if err != nil {
		return 0, err
	}
	if err := l.prepare(ctx, "SELECT entry_id, data FROM "+log+" ORDER BY entry_id"); err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := l.Write(appendExecution(nil)); err != nil {
		return 0, err
	}
	err = l.awaitRows(rows)
	return time.Since(began), err
}
