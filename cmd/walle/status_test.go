package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/status"
	"github.com/walle-log/walle/tools/longtest"
)

// watched is a cluster of three nodes with a stream that has the option metrics.
type watched struct {
	t         *testing.T
	nodes     []nodeArgs
	processes []*process
	conn      *pgx.Conn // to the last node
}

// An operator must learn from walle status and from the metrics what the cluster does, and which node has failed.
func TestStatusAndMetrics_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t, nodes: nodes(t, 3)}
	for _, n := range w.nodes {
		w.processes = append(w.processes, n.launch(t, "--cluster", clusterFlag(w.nodes)))
	}
	w.wantStatus([]string{"--wait"}, exitOK, "WELL", "All 3 nodes answer", "All nodes share one host")
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+w.nodes[2].sql+"/walle")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	w.conn = conn
	w.countsWork()
	w.namesFaults()
}

func (w *watched) countsWork() {
	w.exec("CREATE STREAM orders WITH (metrics = true)", "CREATE STREAM secret", "CREATE ROLE clerk",
		"GRANT SELECT ON orders TO clerk", "CLAIM STREAM orders", "INSERT INTO orders VALUES ('abc'), ('de')",
		"RENEW STREAM orders", "SELECT data FROM orders", "CREATE CONSUMER billing ON orders WITH (readers = 'any')",
		"ALTER ROLE walle SET max_stored_bytes = '100kB'")
	if _, err := w.conn.Exec(w.t.Context(), "INSERT INTO secret VALUES ('x')"); err == nil {
		w.t.Fatal("appended without a claim")
	}
	page := w.wantMetrics(`walle_appends_total{outcome="committed"} 1`, `walle_appends_total{outcome="rejected"} 1`,
		"walle_appended_entries_total 2", "walle_appended_bytes_total 5", "walle_read_bytes_total 5",
		"walle_append_duration_seconds_count 1", "walle_renew_duration_seconds_count 1", "walle_writers 1",
		`walle_statement_duration_seconds_count{kind="ddl"} 6`, `walle_errors_total{class="55"} 1`,
		`walle_claims_total{mode="wait",outcome="won"} 1`, `walle_sessions{state="idle"} 1`, "walle_ready 1",
		`walle_stream_tail_entry_id{stream="orders"} 2`, `walle_stream_has_writer{stream="orders"} 1`,
		`walle_consumer_lag_entries{consumer="billing",stream="orders"} 2`,
		`walle_role_appended_bytes_total{role="walle"} 5`, `walle_role_read_bytes_total{role="walle"} 5`,
		`walle_role_max_stored_bytes{role="walle"} 102400`,
		`walle_replicas{state="complete"} 4`, "walle_streams_underreplicated 0", `walle_peer_up{peer="n1"} 1`)
	if strings.Contains(page, "secret") {
		w.t.Error("the metrics name a stream without the option")
	}
	w.wantDocumented(page)
	w.exec("RELEASE STREAM orders", "DROP CONSUMER billing")
	w.wantMetrics(`walle_claims_ended_total{reason="released"} 1`, "walle_writers 0",
		`walle_stream_has_writer{stream="orders"} 0`)
	w.wantRow(`SELECT count(DISTINCT node) || ' ' || sum(appended_bytes) || ' ' || count(append_p99_ms) FROM walle.metrics`,
		"3 5 1")
	w.wantRow("SELECT sum(failed_appends) || ' ' || sum(rejected_appends) FROM walle.metrics", "1 1")

	const once = "INSERT INTO events (id) VALUES (1) ON CONFLICT (id) DO NOTHING"
	w.exec("CREATE STREAM events (id int) WITH (writers = 'any', key = 'id')", once, once, "DROP STREAM events")
	w.wantMetrics(`walle_appends_total{outcome="committed"} 3`, "walle_appended_entries_total 3")

	w.exec("CLAIM STREAM secret WITH (renew = 'client', lease = '3s')", "SELECT pg_advisory_unlock_all()", "DROP STREAM secret FORCE", "CREATE STREAM secret")
	w.wantMetrics(`walle_claims_lost_total{cause="session_ended"} 1`, `walle_claims_lost_total{cause="dropped"} 0`)
}

func (w *watched) namesFaults() {
	w.processes[1].kill()
	w.wantStatus(nil, status.ExitDegraded, "DEGRADED", "Node n2 is down", "Start n2")
	w.wantStatus([]string{"--wait", "--timeout", "1ms", "--json"}, status.ExitDegraded,
		`"problem":"node_down","node":"n2"`)
	w.wantMetrics(`walle_peer_up{peer="n2"} 0`, `walle_peer_silent{peer="n2"} 0`, "walle_streams_underreplicated 3")
	w.exec("SET ROLE clerk")
	w.wantRow(`SELECT streams || ' ' || (reason LIKE '%orders%') || ' ' || (reason LIKE '%secret%') FROM walle.health`,
		"1 true false")
	w.wantRow("SELECT count(*)::text FROM walle.metrics", "0")

	w.exec("RESET ROLE", "DROP NODE n2 FORCE")
	w.wantStatus(nil, status.ExitDegraded, `A copy of 2 streams ("orders", "secret") and the catalog is missing`)

	if err := w.processes[0].cmd.Process.Signal(syscall.SIGSTOP); err != nil { // the first host of --dsn
		w.t.Fatal(err)
	}
	w.wantStatus(nil, status.ExitDown, "DOWN", "The majority is lost", "Node n1 hangs")
	w.wantMetrics("walle_streams_unavailable 3", "walle_ready 0")
}

func (w *watched) exec(statements ...string) {
	w.t.Helper()
	for _, statement := range statements {
		if _, err := w.conn.Exec(w.t.Context(), statement); err != nil {
			w.t.Fatalf("%s: %v", statement, err)
		}
	}
}

// eventually waits until lacks returns "", and logs what it returns otherwise.
func (w *watched) eventually(lacks func() string) {
	w.t.Helper()
	var last string
	w.processes[2].until("was as expected", func() bool {
		now := lacks()
		if now != last && now != "" {
			w.t.Log(now)
		}
		last = now
		return now == ""
	})
}

func (w *watched) wantRow(query, want string) {
	w.t.Helper()
	w.eventually(func() string {
		var got string
		if err := w.conn.QueryRow(w.t.Context(), query).Scan(&got); err != nil || got != want {
			return fmt.Sprintf("%s: %q, %v; want %q", query, got, err, want)
		}
		return ""
	})
}

func (w *watched) wantMetrics(lines ...string) (page string) {
	w.t.Helper()
	w.eventually(func() string {
		page = get(w.nodes[2].http, "/metrics")
		for _, line := range lines {
			if !strings.Contains(page, "\n"+line+"\n") {
				return "the metrics lack " + line
			}
		}
		return ""
	})
	return page
}

func (w *watched) wantStatus(flags []string, code int, texts ...string) {
	w.t.Helper()
	dsn := w.nodes[0].sql + "," + w.nodes[1].sql + "," + w.nodes[2].sql
	w.eventually(func() string {
		var stdout, stderr strings.Builder
		got := run(append([]string{"status", "--dsn", dsn}, flags...), &stdout, &stderr)
		said := strings.Join(strings.Fields(stdout.String()), " ")
		for _, text := range texts {
			if got != code || !strings.Contains(said, text) || text[0] == '"' && !json.Valid([]byte(said)) {
				return fmt.Sprintf("exit code %d, want %d and %q:\n%s%s", got, code, text, &stdout, &stderr)
			}
		}
		return ""
	})
}
