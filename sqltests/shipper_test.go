//go:build linux

package sqltests_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

func mustAct(t *testing.T, c *sqltests.Cluster, node int, action string) {
	t.Helper()
	if err := c.Act(t.Context(), node, action); err != nil {
		t.Fatal(err)
	}
}

// TestShippers_Slow fails if a session that never retries loses or doubles a row, when the sequencer on another node is
// killed or frozen.
func TestShippers_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	conn := connect(t, c.DSN(1))
	waitFor(t, conn, "true", "SELECT (min(cluster_version) >= 11)::text FROM walle.nodes")
	mustExec(t, conn, "CREATE STREAM lines (n bigint) WITH (writers = 'any')")
	var sent, failed atomic.Int64
	for round := range longtest.Or(2, 20) {
		mustExec(t, conn, "INSERT INTO lines VALUES (NULL)")
		victim := int(one(t, conn, "SELECT coalesce(sequencer, 'n1') FROM walle.streams WHERE name = 'lines'")[1] - '0')
		var shipping sync.WaitGroup
		var stop atomic.Bool
		for i := range 8 {
			shipper := connect(t, c.DSN((victim+i%2)%3+1))
			shipping.Go(func() {
				defer shipper.Close(t.Context())
				for !stop.Load() && t.Context().Err() == nil {
					if _, err := shipper.Exec(t.Context(), "INSERT INTO lines VALUES ($1)", sent.Add(1)); err != nil {
						failed.Add(1)
					}
				}
			})
		}
		awaitRows := func() {
			for enough := sent.Load() + 100; sent.Load() < enough; {
				time.Sleep(time.Millisecond)
			}
		}
		fault := [][2]string{{"kill", "start"}, {"pause", "resume"}}[round%2]
		awaitRows()
		mustAct(t, c, victim, fault[0])
		awaitRows()
		mustAct(t, c, victim, fault[1])
		awaitRows()
		stop.Store(true)
		shipping.Wait()
		conn = connect(t, c.DSN(victim%3+1))
	}
	mustExec(t, conn, "SET read_consistency = 'linearizable'")
	got := one(t, conn, "SELECT count(n) || ' rows, ' || count(DISTINCT n) || ' distinct' FROM lines")
	t.Logf("%s; %d statements have failed", got, failed.Load())
	if want := fmt.Sprintf("%d rows, %[1]d distinct", sent.Load()); got != want {
		t.Errorf("want %s", want)
	}
}

// TestUnlimitedAppends_Slow fails if an append without a timeout gives up while its client waits, outlives that client
// for long, or keeps its node from stopping.
func TestUnlimitedAppends_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	admin := connect(t, c.DSN(1))
	mustExec(t, admin, "CREATE STREAM lines (v text) WITH (writers = 'any')")
	sessions := make(map[string]*pgx.Conn)
	for _, name := range []string{"waits", "closes", "terminates", "commits", "outlasts"} {
		sessions[name] = connect(t, c.DSN(1)+"&append_timeout=0&application_name="+name)
	}
	send := func(name, format string, more ...pgproto3.FrontendMessage) {
		front := sessions[name].PgConn().Frontend()
		front.Send(&pgproto3.Query{String: fmt.Sprintf(format, "INSERT INTO lines VALUES ('"+name+"')")})
		for _, m := range more {
			front.Send(m)
		}
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	mustAct(t, c, 2, "kill")
	mustAct(t, c, 3, "kill")
	waited := sessions["waits"].PgConn().Exec(t.Context(), "INSERT INTO lines VALUES ('waits')")
	send("closes", "%s")
	send("terminates", "%s", &pgproto3.Terminate{})
	send("commits", "BEGIN; %s; COMMIT")
	for _, name := range []string{"closes", "terminates", "commits"} {
		sessions[name].PgConn().Conn().Close()
	}
	time.Sleep(11 * time.Second)
	waitFor(t, admin, "0", "SELECT count(*)::text FROM pg_stat_activity WHERE application_name IN ('closes', 'terminates', 'commits')")
	mustAct(t, c, 2, "start")
	if err := waited.Close(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, admin, "waits", "SELECT string_agg(v, ' ') FROM lines")

	mustAct(t, c, 2, "kill")
	time.Sleep(5 * time.Second) // the sequencer ends
	send("waits", "%s")
	send("outlasts", "BEGIN; %s; COMMIT")
	waitFor(t, admin, "active", "SELECT state FROM pg_stat_activity WHERE application_name = 'outlasts'")
	mustAct(t, c, 1, "stop")
}
