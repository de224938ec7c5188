//go:build linux

package sqltests_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLostSession_Slow fails if a node that wakes up appends what a client had sent before it closed its connection, or
// refuses what a client has sent that is still waiting.
func TestLostSession_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	other := connect(t, c.DSN(2))
	mustExec(t, other, "CREATE STREAM readings (v text) WITH (writers = 'any')")
	const insert = "INSERT INTO readings VALUES ('lost')"
	copyIn := func(rows int) []pgproto3.FrontendMessage {
		return []pgproto3.FrontendMessage{&pgproto3.Query{String: "COPY readings FROM STDIN"},
			&pgproto3.CopyData{Data: []byte(strings.Repeat("lost\n", rows))}, &pgproto3.CopyDone{}}
	}
	requests := map[string][]pgproto3.FrontendMessage{
		"an INSERT":                    {&pgproto3.Query{String: insert}},
		"a block":                      {&pgproto3.Query{String: "BEGIN; " + insert + "; COMMIT"}},
		"a pipeline":                   {&pgproto3.Query{String: insert}, &pgproto3.Query{String: insert}},
		"a COPY":                       copyIn(10),
		"a COPY that fills the socket": copyIn(100_000),
	}
	fronts := make(map[string]*pgproto3.Frontend)
	var closers []func() error
	for name := range requests {
		conn := connect(t, c.DSN(1))
		mustExec(t, conn, "SET application_name = 'lost'", "SET append_timeout = '1s'")
		if first := requests[name][0].(*pgproto3.Query); strings.HasPrefix(first.String, "COPY") {
			front := conn.PgConn().Frontend()
			front.Send(first)
			if err := front.Flush(); err != nil {
				t.Fatal(err)
			}
			if _, err := front.Receive(); err != nil { // CopyInResponse
				t.Fatal(err)
			}
			requests[name] = requests[name][1:]
		}
		fronts[name], closers = conn.PgConn().Frontend(), append(closers, conn.PgConn().Conn().Close)
	}
	patient := connect(t, c.DSN(1))
	mustExec(t, patient, "SET append_timeout = '3s'")
	if err := c.Act(t.Context(), 1, "pause"); err != nil {
		t.Fatal(err)
	}
	for name, messages := range requests {
		for _, m := range messages {
			fronts[name].Send(m)
		}
		if err := fronts[name].Flush(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	for _, closeConn := range closers {
		_ = closeConn()
	}
	waiting := patient.PgConn().Exec(t.Context(), "INSERT INTO readings VALUES ('patient')")
	time.Sleep(5 * time.Second) // the appends expire: twice their append_timeout, and 3 s of grace
	if err := c.Act(t.Context(), 1, "resume"); err != nil {
		t.Fatal(err)
	}
	if _, err := waiting.ReadAll(); err != nil {
		t.Errorf("the client that has waited: %v", err)
	}
	waitFor(t, patient, "0", "SELECT count(*)::text FROM walle.sessions WHERE application_name = 'lost'")
	// This append follows all that n1 has handed over.
	mustExec(t, patient, "RESET append_timeout", "INSERT INTO readings VALUES ('last')")
	got := texts(t, patient, "SELECT v || ' ' || count(*) FROM readings GROUP BY v ORDER BY v")
	if fmt.Sprint(got) != "[last 1 patient 1]" {
		t.Errorf("the stream has %v", got)
	}
}
