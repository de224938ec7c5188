package sqltests_test

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// nodeCommand starts walle node with these arguments.
func nodeCommand(t *testing.T, c *sqltests.Cluster, args ...string) (cmd *exec.Cmd, out *bytes.Buffer) {
	t.Helper()
	cmd, out = exec.Command(walleBinary(t), append([]string{"node", "--dsn", c.AnyDSN()}, args...)...), new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, out
}

// wantEnd waits for a command, and demands its exit code and what it has said.
func wantEnd(t *testing.T, cmd *exec.Cmd, out *bytes.Buffer, code int, says string) {
	t.Helper()
	_ = cmd.Wait() // the exit code says it
	if got := cmd.ProcessState.ExitCode(); got != code || !strings.Contains(out.String(), says) {
		t.Fatalf("%v: exit code %d, want %d and %q:\n%s", cmd.Args[1:], got, code, says, out)
	}
}

// explain returns the answer of EXPLAIN as one text.
func explain(t *testing.T, conn *pgx.Conn, statement string) string {
	t.Helper()
	rows, _ := conn.Query(t.Context(), "EXPLAIN "+statement)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(lines, "\n")
}

// An operator must be able to interrupt a drain, go on with it, and drop the node. The node must not
// come back.
func TestNodeCommand_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	conn := connect(t, c.DSN(1))
	mustExec(t, conn, "CREATE STREAM s WITH (members = '{n1,n2,n3}')", "CLAIM STREAM s", "INSERT INTO s (data) VALUES ('one'), ('two')")
	act := func(node int, action string) {
		t.Helper()
		if err := c.Act(t.Context(), node, action); err != nil {
			t.Fatal(err)
		}
	}
	act(4, "join")
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for announced := 0; announced == 0; <-tick.C { // until then it gets no replicas
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM walle.nodes WHERE name = 'n4' AND version <> ''").Scan(&announced); err != nil {
			t.Fatal(err)
		}
	}
	for statement, want := range map[string]string{
		"ALTER NODE n3 DRAIN": `^Alter Node on n3\n  Safe: yes\n  Replicas: 2\n  ->  Copy on n4\n        Replicas: 2\n        Entries to Copy: \d+\n        Bytes to Copy: \d+` +
			`(\n  ->  Disk on n[124]\n        Fill Now: \d+%\n        Fill Afterwards: \d+%){3}$`,
		"ALTER NODE n3 CANCEL": `^Alter Node on n3\n  Safe: yes\n  Replicas: 2$`,
		"DROP NODE n3":         `^Drop Node on n3\n  Running: yes\n  Safe: no\n  Reason: The node has replicas. Move them first: ALTER NODE n3 DRAIN.\n`,
		"DROP NODE n3 FORCE":   `^Drop Node on n3\n  Running: yes\n  Safe: no\n  Reason: The node runs.`,

		"ALTER STREAM s SET (members = '{n1,n2,n4}')": `^Alter Stream on s\n  Safe: yes\n  Members: n1, n2, n4\n  ->  Copy on n4\n` +
			`        Replicas: 1\n        Entries to Copy: 2\n        Bytes to Copy: [1-9]\d$`,
	} {
		if got := explain(t, conn, statement); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("EXPLAIN %s:\n%s\nwant %s", statement, got, want)
		}
	}

	act(4, "pause")
	drain, out := nodeCommand(t, c, "drain", "n3")
	for state := ""; state != "draining"; <-tick.C {
		if err := conn.QueryRow(t.Context(), "SELECT state FROM walle.nodes WHERE name = 'n3'").Scan(&state); err != nil {
			t.Fatal(err)
		}
	}
	if err := drain.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	wantEnd(t, drain, out, 1, "interrupted, but the replicas continue to move")
	act(4, "resume")
	drain, out = nodeCommand(t, c, "drain", "n3")
	wantEnd(t, drain, out, 0, "node n3 has no replicas")

	drop, out := nodeCommand(t, c, "drop", "n3")
	wantEnd(t, drop, out, 0, "node n3 was dropped")
	for range 2 {
		code, log, err := c.Ended(t.Context(), 3)
		if err != nil || code != 1 || !strings.Contains(log, "Node n3 was dropped from the cluster") {
			t.Fatalf("exit code %d, %v:\n%s", code, err, log)
		}
		_ = c.Act(t.Context(), 3, "start") // it may serve for a moment, or not
	}
	for listed := 1; listed > 0; <-tick.C { // the planner removes it at its next turn
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM walle.nodes WHERE state = 'dropped'").Scan(&listed); err != nil {
			t.Fatal(err)
		}
	}
	list, out := nodeCommand(t, c, "list")
	wantEnd(t, list, out, 0, "n4")
	if strings.Contains(out.String(), "n3") {
		t.Errorf("n3 is listed:\n%s", out)
	}
}
