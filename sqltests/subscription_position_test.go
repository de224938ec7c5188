package sqltests_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
)

// filled creates a stream with three entries, and a table for it that would store a row twice. The subscription of
// that name is dropped at the end of the test.
func (s subscriptions) filled(name string) (ids string) {
	mustExec(s, s.walle, "CREATE STREAM "+name+" (n int)", "CLAIM STREAM "+name, "INSERT INTO "+name+" VALUES (1), (2), (3)")
	mustExec(s, s.pg, "CREATE TABLE "+name+" (entry_id int8, term int8, appended_at timestamptz, n int)")
	s.Cleanup(func() {
		if _, err := s.pg.Exec(context.Background(), "DROP SUBSCRIPTION IF EXISTS "+name); err != nil {
			s.Error(err)
		}
	})
	return "SELECT coalesce(string_agg(entry_id::text, ' ' ORDER BY entry_id), '') FROM " + name
}

// disable waits until a subscription has confirmed all entries, and stops it.
func (s subscriptions) disable(name string) {
	waitFor(s.T, s.walle, "0", "SELECT lag::text FROM walle.consumers WHERE name = '"+name+"'")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION "+name+" DISABLE")
	waitFor(s.T, s.pg, "0", "SELECT count(pid)::text FROM pg_stat_subscription WHERE subname = '"+name+"'")
}

// deaf: the apply worker's slot is beyond three entries, as if it had discarded them before it connected again, and it
// hands the table over before it has heard of that. The table gets them all the same.
func (s subscriptions) deaf() {
	address, release := s.withholding()
	ids := s.filled("deaf")
	mustExec(s, s.walle, "CREATE CONSUMER deaf ON deaf FROM END")
	mustExec(s, s.pg, strings.Replace(s.create("deaf", "deaf", "WITH (create_slot = false)"), s.cluster.Addr(2), address, 1))
	waitFor(s.T, s.pg, "true", fmt.Sprintf(`SELECT (srsubstate IN ('s', 'r') OR pg_read_file('%s') ~ 'stopped too early')::text
		FROM pg_subscription_rel WHERE srrelid = 'deaf'::regclass`, s.server.Log()))
	release()
	s.ready("deaf")
	mustExec(s, s.walle, "INSERT INTO deaf VALUES (4)")
	waitFor(s.T, s.pg, "1 2 3 4", ids)
}

// withholding starts a proxy for node 2. Of the first connection that streams, it holds back all that follows the
// CopyBothResponse, until release is called.
func (s subscriptions) withholding() (address string, release func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.Fatal(err)
	}
	var streamed atomic.Bool
	var running sync.WaitGroup
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	ctx, stop := context.WithCancel(context.Background()) // DROP SUBSCRIPTION needs the proxy after the test's end
	s.Cleanup(func() { release(); stop(); listener.Close(); running.Wait() })
	serve := func(client net.Conn) {
		defer client.Close()
		node, err := net.Dial("tcp", s.cluster.Addr(2))
		if err != nil {
			return
		}
		defer context.AfterFunc(ctx, func() { node.Close() })()
		running.Go(func() { _, _ = io.Copy(node, client); node.Close() })
		for head := make([]byte, 5); err == nil; {
			if _, err = io.ReadFull(node, head); err != nil {
				return
			}
			body := io.LimitReader(node, int64(binary.BigEndian.Uint32(head[1:]))-4)
			_, err = io.Copy(client, io.MultiReader(bytes.NewReader(head), body))
			if head[0] == 'W' && !streamed.Swap(true) {
				<-released
			}
		}
	}
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { serve(client) })
		}
	})
	return listener.Addr().String(), release
}

// restored: a subscriber that has lost its last rows, together with its position, gets them again. One that has no
// position follows its slot, and is warned only if a statement has moved that.
func (s subscriptions) restored() {
	const rewind = "SELECT pg_replication_origin_advance('pg_' || oid, '%s') FROM pg_subscription WHERE subname = 'restored'"
	ids := s.filled("restored")
	mustExec(s, s.pg, s.create("restored", "restored", ""))
	s.ready("restored")
	s.disable("restored")
	mustExec(s, s.pg, "DELETE FROM restored WHERE entry_id > 1", fmt.Sprintf(rewind, "0/1F"), "ALTER SUBSCRIPTION restored ENABLE")
	waitFor(s.T, s.pg, "1 2 3", ids)

	s.disable("restored")
	mustExec(s, s.pg, fmt.Sprintf(rewind, "0/0"), "ALTER SUBSCRIPTION restored ENABLE")
	waitFor(s.T, s.walle, "1", "SELECT count(*)::text FROM pg_stat_replication WHERE application_name = 'restored'")
	s.disable("restored")
	mustExec(s, s.walle, "ALTER CONSUMER restored RESTART FROM 3")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION restored ENABLE")
	s.logs(`no position of its own, and goes on with entry 3 of replication slot "restored"`)
	waitFor(s.T, s.pg, "false", fmt.Sprintf(`SELECT (pg_read_file('%s') ~ 'entry 4 of replication slot "restored"')::text`, s.server.Log()))
}

// filtered: PostgreSQL confirms the rows that a trigger discards, but does not store their position. The subscription
// goes on although they are trimmed.
func (s subscriptions) filtered() {
	ids := s.filled("filtered")
	mustExec(s, s.pg, "CREATE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
		"CREATE TRIGGER discard BEFORE INSERT ON filtered FOR EACH ROW WHEN (NEW.n = 0) EXECUTE FUNCTION discard()",
		"ALTER TABLE filtered ENABLE ALWAYS TRIGGER discard", s.create("filtered", "filtered", ""))
	s.ready("filtered")
	mustExec(s, s.walle, "INSERT INTO filtered VALUES (4)", "INSERT INTO filtered VALUES (0), (0)")
	s.disable("filtered")
	mustExec(s, s.walle, "INSERT INTO filtered VALUES (7)", "TRIM STREAM filtered TO 7")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION filtered ENABLE")
	waitFor(s.T, s.pg, "1 2 3 4 7", ids)
}

// refilled: entries that the apply worker has discarded while a table was filled again count for its position.
// Otherwise it would ask for them after its next start, and get them a second time.
func (s subscriptions) refilled() {
	ids := s.filled("refilled")
	mustExec(s, s.pg, s.create("refilled", "refilled", "WITH (copy_data = false)"))
	s.disable("refilled")
	mustExec(s, s.walle, "INSERT INTO refilled VALUES (4), (5)")
	mustExec(s, s.pg, "TRUNCATE refilled",
		"UPDATE pg_subscription_rel SET srsubstate = 'i' WHERE srrelid = 'refilled'::regclass", "ALTER SUBSCRIPTION refilled ENABLE")
	s.ready("refilled")
	s.disable("refilled")
	mustExec(s, s.walle, "INSERT INTO refilled VALUES (6)")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION refilled ENABLE")
	waitFor(s.T, s.pg, "1 2 3 4 5 6", ids)
}
