// Package physical speaks both sides of PostgreSQL's physical replication. A Receiver takes WAL from a primary,
// and Feed serves WAL from a ledger to a standby.
//
// To test it: go test ./failover/physical
package physical

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/wal"
)

// The messages inside CopyData:
//
//	'w' | start 8 | end of the sender's WAL 8 | time 8 | WAL
//	'k' | end of the sender's WAL 8 | time 8 | reply wanted 1
//	'r' | written 8 | flushed 8 | applied 8 | time 8 | reply wanted 1
const (
	walHeader     = 25
	statusApplied = 17
	statusSize    = 34
)

// message returns a message up to and including its time, which counts from the year 2000.
func message(kind byte, positions ...wal.Position) []byte {
	b := []byte{kind}
	for _, p := range positions {
		b = binary.BigEndian.AppendUint64(b, uint64(p))
	}
	return binary.BigEndian.AppendUint64(b, uint64(time.Now().UnixMicro()-946_684_800_000_000))
}

// ErrShutDown means that the server has ended all sessions, and that its last record has been confirmed.
var ErrShutDown = errors.New("the server has shut down")

// Receiver is a primary's synchronous standby. One goroutine calls Next, and any may call Confirm.
type Receiver struct {
	conn    *pgconn.PgConn
	slot    string
	pieces  chan []byte // pieces of up to 128 KiB. While the channel is full, further WAL waits on the primary's disk
	err     error       // set before pieces is closed
	batch   []byte
	reading sync.WaitGroup
}

// NewReceiver takes over a replication connection, and makes the server keep all WAL that is not confirmed (P7).
func NewReceiver(ctx context.Context, conn *pgconn.PgConn) (*Receiver, error) {
	slot := "walle_" + strings.ToLower(rand.Text()) // the slot of a previous connection may still exist
	r := &Receiver{conn: conn, slot: slot}
	if err := conn.Exec(ctx, "CREATE_REPLICATION_SLOT "+slot+" TEMPORARY PHYSICAL RESERVE_WAL").Close(); err != nil {
		r.Close()
		return nil, fmt.Errorf("create a replication slot: %w", err)
	}
	return r, nil
}

// Start asks for the WAL of a timeline from a position on.
func (r *Receiver) Start(t wal.Timeline, from wal.Position) error {
	query := fmt.Sprintf("START_REPLICATION SLOT %s PHYSICAL %s TIMELINE %d", r.slot, from, t)
	if err := write(r.conn.Conn(), &pgproto3.Query{String: query}); err != nil {
		return err
	}
	r.pieces = make(chan []byte, 64)
	r.reading.Go(func() {
		r.err = r.read(from)
		close(r.pieces)
	})
	return nil
}

func (r *Receiver) read(next wal.Position) error {
	for {
		msg, err := r.conn.Frontend().Receive()
		if err != nil {
			return err
		}
		switch msg := msg.(type) {
		case *pgproto3.ErrorResponse:
			return pgconn.ErrorResponseToPgError(msg)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			return ErrShutDown
		case *pgproto3.CopyData:
			if len(msg.Data) <= walHeader || msg.Data[0] != 'w' {
				continue // keepalives need no answer: the session has no timeout, and all WAL gets confirmed
			}
			if start := wal.Position(binary.BigEndian.Uint64(msg.Data[1:])); start != next {
				return fmt.Errorf("the server has sent WAL at %s instead of %s", start, next)
			}
			next += wal.Position(len(msg.Data) - walHeader)
			r.pieces <- append([]byte(nil), msg.Data[walHeader:]...)
		}
	}
}

// Next waits for WAL, and returns what has arrived, up to about ledger.MaxAppend bytes. That lets several commits share
// an append. The result is valid until the next call. After a clean shutdown of the server, the error wraps
// ErrShutDown.
func (r *Receiver) Next(ctx context.Context) ([]byte, error) {
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case piece, ok := <-r.pieces:
		if !ok {
			return nil, fmt.Errorf("receive WAL from PostgreSQL: %w", r.err)
		}
		r.batch = append(r.batch[:0], piece...)
	}
	for len(r.pieces) > 0 && len(r.batch) < ledger.MaxAppend {
		r.batch = append(r.batch, <-r.pieces...)
	}
	return r.batch, nil
}

// Confirm lets the server acknowledge the commits up to a position.
func (r *Receiver) Confirm(p wal.Position) error {
	if err := write(r.conn.Conn(), &pgproto3.CopyData{Data: append(message('r', p, p, p), 0)}); err != nil {
		return fmt.Errorf("confirm WAL to PostgreSQL: %w", err)
	}
	return nil
}

// Close ends the connection. Next must have returned.
func (r *Receiver) Close() {
	_ = r.conn.Conn().Close()
	if r.pieces != nil {
		for range r.pieces {
		}
	}
	r.reading.Wait()
}

// write sends messages with one call of Write.
func write(w io.Writer, messages ...pgproto3.Message) (err error) {
	var b []byte
	for _, m := range messages {
		if b, err = m.Encode(b); err != nil {
			return err
		}
	}
	_, err = w.Write(b)
	return err
}
