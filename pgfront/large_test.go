package pgfront_test

import (
	"encoding/binary"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/pgfront"
)

// begun is a message of which only the head is sent.
func begun(kind byte, size int) []byte {
	return binary.BigEndian.AppendUint32([]byte{kind}, uint32(size+4))
}

// TestRefusedByLength: a message that can never be accepted is refused before it is sent, and the
// session goes on behind it.
func TestRefusedByLength(t *testing.T) {
	s := serve(t, 1)
	for kind, size := range map[byte]int{'Q': 17 << 20, 'P': 18 << 20, 'B': 65 << 20} {
		conn := rawConn(t, s.connect(0))
		if _, err := conn.Write(begun(kind, size)); err != nil {
			t.Fatal(err)
		}
		client := pgproto3.NewFrontend(conn, conn)
		told, err := client.Receive()
		if e, ok := told.(*pgproto3.ErrorResponse); !ok || e.Code != "54000" {
			t.Fatalf("%c: %#v, %v", kind, told, err)
		}
		if _, err := conn.Write(append(make([]byte, size), 'S', 0, 0, 0, 4)); err != nil {
			t.Fatal(err)
		}
		if told, err := client.Receive(); err != nil {
			t.Fatalf("%c: %v", kind, err)
		} else if _, ok := told.(*pgproto3.ReadyForQuery); !ok {
			t.Fatalf("%c: then %#v", kind, told)
		}
	}
}

// TestWaitsForMemory: while one client has all the room for large messages, and does not send the
// rest of its own, others wait with theirs, and short ones do not. It can be seen, and cancelled.
func TestWaitsForMemory(t *testing.T) {
	s := serve(t, 1, func(c *pgfront.Config) { c.QueryMemory = 2 << 20 }) // the heap has more
	slow, large, short := s.connect(0), s.connect(0), s.connect(0)
	exec(t, large, "CREATE STREAM s", "CLAIM STREAM s")
	// That is more than the connection's buffers hold. So the write ends only after the session has taken the room.
	if _, err := slow.PgConn().Conn().Write(append(begun('Q', 16<<20), make([]byte, 15<<20)...)); err != nil {
		t.Fatal(err)
	}
	const waiting = "SELECT count(*)::text FROM walle.sessions WHERE state = 'waiting for memory'"
	appended := make(chan error, 1)
	insert := func() {
		_, err := large.Exec(t.Context(), "INSERT INTO s (data) VALUES ($1)", make([]byte, 1<<20))
		appended <- err
	}
	go insert()
	eventually(t, short, "1", waiting)
	eventually(t, short, "Memory", "SELECT wait_event FROM pg_stat_activity WHERE wait_event_type = 'IPC'")
	if err := large.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantError(t, "an append that waits and is cancelled", <-appended, "57014")

	go insert()
	eventually(t, short, "1", waiting)
	slow.PgConn().Conn().Close()
	if err := <-appended; err != nil {
		t.Error(err)
	}
	eventually(t, short, "1", "SELECT count(*)::text FROM s")
}
