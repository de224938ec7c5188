// Package doubt finds out what became of a transaction on a shared stream whose COMMIT has got no answer. The commands
// append and load share it.
//
// Each session appends under a random name. The next session settles that name, after which the rows cannot arrive any
// more, and then searches the newer entries for their values. Rows that are missing can be sent again. Rows that are
// found may be another program's, unless the stream allows their values only once.
package doubt

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/client"
)

// Writer is the name under which a session appends. It is empty if the cluster is too old for names.
type Writer string

// NewWriter returns a name for a session, which must not be in a transaction.
func NewWriter(ctx context.Context, conn *pgx.Conn) (Writer, error) {
	w := Writer(rand.Text())
	_, err := conn.Exec(ctx, w.set()+"; SELECT 1")
	if code := client.Code(err); code == "42704" || code == "0A000" {
		return "", nil
	}
	return w, err
}

func (w Writer) set() string { return fmt.Sprintf("SET LOCAL shared_writer = '%s'", w) }

// Begin returns the statements that begin a transaction of w.
func (w Writer) Begin(streamID int64) []string {
	list := []string{
		"BEGIN ISOLATION LEVEL READ COMMITTED",
		"SET CONSTRAINTS ALL DEFERRED", // COMMIT follows at once, so the sequencer need not get the rows twice
		// Without a claim, nothing else keeps the rows from the next stream of the name.
		fmt.Sprintf("SET LOCAL shared_stream_id = '%d'", streamID),
	}
	if w != "" {
		list = append(list, w.set())
	}
	return list
}

// Group is the rows of one transaction, which become consecutive entries.
type Group struct {
	Writer  Writer
	Stream  string // quoted for SQL
	Columns string // those that are compared, as a list in SQL
	After   int64  // an entry that was there before the group
	Through int64  // the last entry that it may have; 0 if that is not known

	rows []digest
}

// Add adds a row: its Columns as a query returns them, in binary format.
func (g *Group) Add(values [][]byte) { g.rows = append(g.rows, digestOf(values)) }

// Find returns the last of the first consecutive entries that have the group's values, or 0. If the group has a Writer,
// 0 means that it will never be in the stream.
func (g *Group) Find(ctx context.Context, conn *pgx.Conn) (last int64, err error) {
	if g.Writer != "" {
		settle := conn.PgConn().ExecParams(ctx, "SETTLE STREAM "+g.Stream+" WRITER $1", [][]byte{[]byte(g.Writer)}, nil, nil, nil)
		if _, err := settle.Close(); err != nil {
			return 0, err
		}
	}
	query := fmt.Sprintf("SELECT entry_id, %s FROM %s WHERE entry_id > %d", g.Columns, g.Stream, g.After)
	if g.Through > 0 {
		query += fmt.Sprint(" AND entry_id <= ", g.Through)
	}
	rows := conn.PgConn().ExecParams(ctx, query+" ORDER BY entry_id", nil, nil, nil, []int16{pgx.BinaryFormatCode})
	for m := newMatcher(g.rows); last == 0 && rows.NextRow(); {
		if row := rows.Values(); m.next(digestOf(row[1:])) {
			last = int64(binary.BigEndian.Uint64(row[0]))
		}
	}
	if _, err := rows.Close(); last == 0 {
		return 0, err
	}
	return last, nil
}

// Ambiguity says why the entries that Find has found prove nothing, in a stream that allows their values twice.
func Ambiguity(first, last int64) string {
	return fmt.Sprintf("entries %d to %d have the same values, but another program may have appended them "+
		"(a PRIMARY KEY or versions would tell)", first, last)
}

// digest stands for the values of a row.
type digest [sha256.Size]byte

func digestOf(values [][]byte) digest {
	h := sha256.New()
	for _, v := range values {
		fmt.Fprint(h, v == nil, len(v), ":")
		h.Write(v)
	}
	return digest(h.Sum(nil))
}
