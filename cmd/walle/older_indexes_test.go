package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/keys/segment"
)

// After an upgrade, a roll-back and another upgrade, a node must replace the other release's indexes with its own. Queries must
// be right and unique keys must hold, both before and after that. .ci/run upgrade runs this.
func TestOlderReleaseIndexesAreRebuilt(t *testing.T) {
	older := os.Getenv("WALLE_OLDER")
	if older == "" {
		t.Skip("needs a program with an earlier cluster version in WALLE_OLDER")
	}
	const rowsOfRound = 5000
	n := nodes(t, 1)[0]
	args := []string{"start", "--data", n.data, "--sql", n.sql, "--peer", n.peer, "--http", n.http,
		"--max-cluster-version", fmt.Sprint(state.VersionNewest - 1)}
	var before []string // the other release's files
	for round := range 4 {
		var p *process
		if round%2 == 0 {
			p = launchCommand(t, exec.Command(older, args...))
		} else {
			p = launch(t, args...)
		}
		n.wantServing(p)
		conn := n.dial(t)
		if round == 0 {
			execute(t, conn, "CREATE TABLE orders (id uuid PRIMARY KEY, code text UNIQUE, amount numeric(10,2), n int)",
				"CREATE INDEX ON orders (amount)", "CREATE INDEX ON orders USING brin (n)")
		} else {
			checkOrders(t, conn)
		}
		execute(t, conn, fmt.Sprintf("INSERT INTO orders SELECT md5(g::text)::uuid, 'order-' || g * 7919 %% 100003, g * 31 %% 10000 / 100.0, g "+
			"FROM generate_series(%d, %d) g", round*rowsOfRound+1, (round+1)*rowsOfRound))
		p.until("replaced the indexes", func() bool {
			tag, err := conn.Exec(t.Context(), "SELECT FROM walle.indexes WHERE state <> 'ready' OR pending_entries > 0")
			files := indexFiles(t, n.data)
			isOld := func(name string) bool { return slices.Contains(before, name) }
			return err == nil && tag.RowsAffected() == 0 && len(files) >= 4 && !slices.ContainsFunc(files, isOld)
		})
		checkOrders(t, conn)
		conn.Close(t.Context())
		p.terminate()
		before = indexFiles(t, n.data)
	}
}

// indexFiles lists the segments of all indexes other than keys.
func indexFiles(t *testing.T, data string) (names []string) {
	all, err := segment.Disk(filepath.Join(data, "keys")).List()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(name string) bool {
		s, ok := segment.Parse(name)
		return !ok || s.Index.IsKey()
	})
}

func checkOrders(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	for _, query := range []string{
		"ORDER BY id LIMIT 20", "WHERE n % 100 = 0 ORDER BY id DESC LIMIT 20", "ORDER BY amount DESC, n LIMIT 10",
		"WHERE amount BETWEEN 10 AND 10.5 ORDER BY n", "WHERE amount = 0.31 ORDER BY n", "WHERE code = 'order-7919'",
		"WHERE code > 'order-5' ORDER BY code LIMIT 10", "WHERE n BETWEEN 4000 AND 4010 ORDER BY n",
	} {
		var answers [2][]int32
		for i, setting := range []string{"off", "on"} {
			execute(t, conn, "SET enable_indexscan = "+setting)
			if err := conn.QueryRow(t.Context(), "SELECT ARRAY(SELECT n FROM orders "+query+")").Scan(&answers[i]); err != nil {
				t.Fatalf("%s: %v", query, err)
			}
		}
		if len(answers[0]) == 0 || !slices.Equal(answers[0], answers[1]) {
			t.Errorf("%s: a scan gives %v, and the indexes give %v", query, answers[0], answers[1])
		}
	}
	for _, duplicate := range []string{"md5('7')::uuid, 'new'", "md5('new')::uuid, 'order-7919'"} {
		_, err := conn.Exec(t.Context(), "INSERT INTO orders VALUES ("+duplicate+")")
		if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != pgerrcode.UniqueViolation {
			t.Errorf("the duplicate %s: %v", duplicate, err)
		}
	}
}
