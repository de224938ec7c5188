package main

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/status"
	"github.com/walle-log/walle/tools/longtest"
)

// What waits for a person must show in walle status and in the metrics, until it is dealt with.
func TestStatusOfChores_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	var disk syscall.Statfs_t
	if err := syscall.Statfs(t.TempDir(), &disk); err != nil {
		t.Fatal(err)
	}
	filling := fmt.Sprint(uint64(disk.Bavail) * uint64(disk.Bsize) / 3 * 2) // less than twice that is free
	w := &watched{t: t, nodes: nodes(t, 3)}
	for _, n := range w.nodes {
		w.processes = append(w.processes, n.launch(t, "--cluster", clusterFlag(w.nodes), "--min-free", filling))
	}
	w.wantStatus([]string{"--wait"}, exitOK, "WELL")
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+w.nodes[2].sql+"/walle")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	w.conn = conn
	const degraded = status.ExitDegraded

	w.exec("CREATE STREAM orders", "CLAIM STREAM orders", "INSERT INTO orders SELECT 'x' FROM generate_series(1, 9)",
		"CREATE CONSUMER billing ON orders", "CREATE CONSUMER prompt ON orders", "CLAIM CONSUMER prompt",
		"ACK CONSUMER prompt TO 4", "TRIM STREAM orders TO 5", "CREATE ROLE clerk")
	w.wantStatus(nil, degraded, `not acknowledged by consumer "billing". `, "RESTART")
	w.wantStatus([]string{"--wait"}, exitOK, "billing") // a rolling restart goes on
	w.wantMetrics(`walle_needs_attention{problem="consumer_lost"} 1`)
	w.exec("SET ROLE clerk")
	w.wantRow(`SELECT problem || ' ' || (reason LIKE '%billing%') FROM walle.health`, "consumer_lost false")
	w.exec("RESET ROLE", "ALTER CONSUMER billing RESTART")
	w.wantStatus(nil, exitOK, "WELL")

	w.exec("CREATE CONSUMER crew ON orders WITH (readers = 'any', timeout = '1ms', max_attempts = 1, metrics)", "RECEIVE FROM crew")
	w.wantStatus(nil, exitOK, `parked by consumer "crew"`)
	w.wantMetrics(`walle_consumer_parked_entries{consumer="crew",stream="orders"} 1`)
	w.exec("DROP CONSUMER crew")

	w.exec("CREATE CONSUMER doubtful ON orders WITH (unconfirmed)")
	w.wantStatus(nil, degraded, `a confirmed position of consumer "doubtful". `)
	w.exec("DROP CONSUMER doubtful", "DROP CONSUMER prompt")

	w.exec("ALTER CONSUMER billing SET (hold = true)", "ALTER STREAM orders SET (retention = '1ms')")
	w.wantStatus(nil, degraded, `retention waits for consumer "billing". `)
	w.wantMetrics(`walle_needs_attention{problem="consumer_holds"} 1`, `walle_needs_attention{problem="consumer_lost"} 0`)
	w.exec("CLAIM CONSUMER billing", "ACK CONSUMER billing TO 9")
	w.wantStatus(nil, exitOK, "WELL")

	w.exec("ALTER NODE n1 DRAIN")
	w.wantRow(`SELECT count(*)::text FROM walle.health WHERE problem = 'move_stuck' AND reason LIKE '%orders%'`, "1")
}
