package physical

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/wal"
)

// A standby syncs each piece of WAL that it receives, so the feed saves syncs by sending WAL in batches. The delay is
// harmless, because no commit waits for a standby.
const (
	// BatchInterval is the Client.BatchInterval to use for the client through which Feed reads the ledger.
	BatchInterval = 50 * time.Millisecond
	// flushAfter is how long the feed waits for the other entries of a batch before it flushes.
	flushAfter = 5 * time.Millisecond
)

// errGone means that the standby has ended its session.
var errGone = errors.New("the standby has disconnected")

// Feed acts as the primary of the standby that connects to listener. It authenticates no one. It returns when ctx ends,
// or when the ledger cannot supply what the standby asks for.
func Feed(ctx context.Context, listener net.Listener, l *ledger.Ledger, major int, progress *Progress) error {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	sessions.Go(func() {
		<-ctx.Done()
		_ = listener.Close()
	})
	for {
		conn, err := listener.Accept()
		if err != nil {
			fail(err)
			return context.Cause(ctx)
		}
		sessions.Go(func() {
			progress.opened.Add(1)
			defer progress.closed.Add(1)
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			s := &session{
				ledger: l, progress: progress,
				conn: conn, in: pgproto3.NewBackend(conn, nil), out: bufio.NewWriterSize(conn, 256<<10),
			}
			if err := s.serve(ctx, major); !errors.Is(err, errGone) {
				fail(fmt.Errorf("feed the standby: %w", err))
			}
		})
	}
}

type session struct {
	ledger   *ledger.Ledger
	progress *Progress
	conn     net.Conn
	in       *pgproto3.Backend

	mu  sync.Mutex // guards out
	out *bufio.Writer
}

func (s *session) serve(ctx context.Context, major int) error {
	if _, err := s.in.ReceiveStartupMessage(); err != nil {
		return errGone
	}
	s.send(&pgproto3.AuthenticationOk{}, &pgproto3.ParameterStatus{Name: "server_version", Value: fmt.Sprint(major, ".0")})
	for {
		s.send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		s.flush()
		msg, _ := s.in.Receive()
		query, ok := msg.(*pgproto3.Query)
		if !ok {
			return errGone
		}
		if err := s.execute(ctx, query.String); err != nil {
			return err
		}
	}
}

func (s *session) execute(ctx context.Context, query string) error {
	var t wal.Timeline
	var start string
	if _, err := fmt.Sscanf(query, "START_REPLICATION %s TIMELINE %d", &start, &t); err == nil {
		from, err := wal.ParsePosition(start)
		if err != nil {
			return err
		}
		return s.stream(ctx, t, from)
	}
	state, err := s.ledger.State(ctx)
	if err != nil {
		return err
	}
	if query == "IDENTIFY_SYSTEM" {
		s.sendRow(query, state.SystemID, state.Timeline(), state.End, "")
		return nil
	}
	if _, err := fmt.Sscanf(query, "TIMELINE_HISTORY %d", &t); err != nil || t > state.Timeline() {
		return fmt.Errorf("unexpected command %q", query)
	}
	s.sendRow("TIMELINE_HISTORY", t.HistoryFile(), string(state.History.File(t)))
	return nil
}

// stream sends WAL until the timeline ends, and then names the next one.
func (s *session) stream(ctx context.Context, t wal.Timeline, from wal.Position) error {
	s.send(&pgproto3.CopyBothResponse{})
	ctx, cancel := context.WithCancelCause(ctx)
	var replies sync.WaitGroup
	defer replies.Wait()
	replies.Go(func() {
		s.readReplies(from)
		cancel(errGone)
	})
	next, err := s.ledger.Follow(ctx, t, from, func(start wal.Position, data []byte) error {
		end := start + wal.Position(len(data))
		s.progress.addSent(t, end)
		s.send(&pgproto3.CopyData{Data: append(message('w', start, end), data...)})
		return nil
	})
	if err != nil {
		_ = s.conn.Close()
		return err
	}
	s.send(&pgproto3.CopyDone{})
	s.flush()
	replies.Wait()
	s.sendRow("START_STREAMING", next.Timeline, next.Begin)
	s.send(&pgproto3.CommandComplete{CommandTag: []byte("START_REPLICATION")})
	return nil
}

// readReplies passes on the standby's progress and answers its pings, until it ends the copy.
func (s *session) readReplies(from wal.Position) {
	for {
		msg, _ := s.in.Receive()
		reply, ok := msg.(*pgproto3.CopyData)
		if !ok {
			return
		}
		b := reply.Data
		if len(b) != statusSize || b[0] != 'r' {
			continue
		}
		s.progress.replayed.Store(binary.BigEndian.Uint64(b[statusApplied:]))
		// Answer a ping only if out is free. Otherwise the standby is about to get a message anyway, and waiting for
		// the lock could block both sides in their writes.
		if b[statusSize-1] != 0 && s.mu.TryLock() {
			s.sendLocked(&pgproto3.CopyData{Data: append(message('k', from), 0)})
			s.mu.Unlock()
		}
	}
}

func (s *session) sendRow(tag string, values ...any) {
	var head pgproto3.RowDescription
	var row pgproto3.DataRow
	for _, value := range values {
		head.Fields = append(head.Fields, pgproto3.FieldDescription{Name: []byte("value"), DataTypeOID: 25, DataTypeSize: -1})
		row.Values = append(row.Values, fmt.Append(nil, value))
	}
	s.send(&head, &row, &pgproto3.CommandComplete{CommandTag: []byte(tag)})
}

// send sends messages within flushAfter. If the connection is broken, reading from it fails too.
func (s *session) send(messages ...pgproto3.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendLocked(messages...)
}

func (s *session) sendLocked(messages ...pgproto3.Message) {
	if s.out.Buffered() == 0 {
		time.AfterFunc(flushAfter, s.flush)
	}
	_ = write(s.out, messages...)
}

func (s *session) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.out.Flush()
}
