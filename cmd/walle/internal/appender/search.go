package appender

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// In a shared stream, each session appends under a random writer name. After a COMMIT without an answer, the next
// session runs SETTLE STREAM for that name, so that the rows can no longer arrive. It then searches the newer entries
// for the rows' values. A match proves that the rows were appended only if the stream allows those values just once.
// Otherwise another program may have appended the same values.

// Writer is the name under which a session appends. It is empty unless the stream is shared.
type Writer string

func (w Writer) set() string { return fmt.Sprintf("SET LOCAL shared_writer = '%s'", w) }

// enterShared takes the place of the claim in a shared stream.
func (a *Appender) enterShared(ctx context.Context) error {
	s := &a.Stream
	s.Shared, a.Writer = true, Writer(rand.Text())
	if _, err := a.Conn.Exec(ctx, a.Writer.set()+"; SELECT 1"); err != nil {
		return err
	}
	return a.Conn.QueryRow(ctx, `SELECT coalesce(min(key::text), ''),
		EXISTS (SELECT FROM pg_constraint WHERE conrelid = $2::text::regclass AND contype <> 'c' AND cardinality(conkey) = 1
			AND conkey[1] IN (SELECT attnum FROM pg_attribute WHERE attrelid = $2::text::regclass AND attname <> 'entry_id'))
		FROM walle.streams WHERE name = $1`, s.Name, a.Quoted()).Scan(&s.Key, &s.Unique)
}

// Group is the rows of one transaction, which become consecutive entries.
type Group struct {
	Writer  Writer
	Columns string // the columns to compare, as an SQL list
	After   int64  // an entry that existed before the group was sent
	Through int64  // the last entry that can belong to the group; 0 if that is not known

	rows []digest
}

// Add adds a row to the group. The values are those of g.Columns as a query returns them, in binary format.
func (g *Group) Add(values [][]byte) { g.rows = append(g.rows, digestOf(values)) }

// Find searches for the first run of consecutive entries that have the group's values, and returns the run's last
// entry, or 0. If the group has a Writer, 0 means that the group will never be in the stream. The session must read
// linearizably.
func (a *Appender) Find(ctx context.Context, g Group) (last int64, err error) {
	if g.Writer != "" {
		settle := a.Conn.PgConn().ExecParams(ctx, "SETTLE STREAM "+a.Quoted()+" WRITER $1", [][]byte{[]byte(g.Writer)}, nil, nil, nil)
		if _, err := settle.Close(); err != nil {
			return 0, err
		}
	}
	query := fmt.Sprintf("SELECT entry_id, %s FROM %s WHERE entry_id > %d", g.Columns, a.Quoted(), g.After)
	if g.Through > 0 {
		query += fmt.Sprint(" AND entry_id <= ", g.Through)
	}
	rows := a.Conn.PgConn().ExecParams(ctx, query+" ORDER BY entry_id", nil, nil, nil, []int16{pgx.BinaryFormatCode})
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

// Ambiguity explains why a match by Find proves nothing in a stream that allows duplicate values.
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
