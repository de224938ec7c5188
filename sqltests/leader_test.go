package sqltests_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// instance is a run of examples/leader.
type instance struct {
	name  string
	cmd   *exec.Cmd
	lines *bufio.Scanner
}

// TestLeader_Slow fails where the example has two leaders or none: one instance leads while the other waits, the other goes on
// with the next job when it is killed, and competes again after the stream was taken from it, even if its node
// freezes while it waits.
func TestLeader_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel() // it mostly waits for leases and timeouts
	program := filepath.Join(t.TempDir(), "leader")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "../examples/leader")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c := cluster(t, 3)
	anna := startInstance(t, program, c, "anna")
	anna.says(t, "anna has done job")
	ben := startInstance(t, program, c, "ben")
	ben.says(t, "ben waits")
	if err := anna.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	ben.says(t, "ben has done job")

	thief := connect(t, c.DSN(2))
	mustExec(t, thief, "SET walle_client.service = 'scheduler'")
	mustExec(t, thief, "CLAIM STREAM jobs FORCE")
	ben.says(t, "ben stops leading: ")
	ben.says(t, "ben waits")
	if err := c.Act(t.Context(), 1, "pause"); err != nil { // the first of ben's hosts
		t.Fatal(err)
	}
	mustExec(t, thief, "RELEASE STREAM jobs")
	ben.says(t, "ben has done job")

	var misnumbered int
	const sql = "SELECT count(*) FROM jobs WHERE convert_from(data, 'UTF8') NOT LIKE 'job ' || entry_id || ' by %'"
	if err := thief.QueryRow(t.Context(), sql).Scan(&misnumbered); err != nil || misnumbered > 0 {
		t.Errorf("%d jobs were skipped or repeated: %v", misnumbered, err)
	}
}

// TestLeaderInGuide_Slow fails where the guide shows other code than the example has.
func TestLeaderInGuide_Slow(t *testing.T) {
	longtest.Slow(t)
	source, err := os.ReadFile("../examples/leader/main.go")
	if err != nil {
		t.Fatal(err)
	}
	blocks, _ := fenced(t, "../docs/guide/leader.md", "go")
	if !strings.HasSuffix(strings.ReplaceAll(string(source), "\n\t", "\n"), blocks[0]+"}\n") {
		t.Error("the guide's Go code is not the end of examples/leader/main.go")
	}
}

func startInstance(t *testing.T, program string, c *sqltests.Cluster, name string) instance {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, "-url", c.AnyDSN(), "-name", name)
	out, in := io.Pipe()
	cmd.Stderr = in
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	patience := time.AfterFunc(time.Minute, func() { in.CloseWithError(io.ErrUnexpectedEOF) })
	t.Cleanup(func() {
		patience.Stop()
		out.Close()
		_ = cmd.Wait() // it was killed
	})
	return instance{name, cmd, bufio.NewScanner(out)}
}

// says reads on until a line has text.
func (i instance) says(t *testing.T, text string) {
	t.Helper()
	var said strings.Builder
	for i.lines.Scan() {
		said.WriteString(i.lines.Text() + "\n")
		if strings.Contains(i.lines.Text(), text) {
			return
		}
	}
	t.Fatalf("%s does not say %q: %v\n%s", i.name, text, i.lines.Err(), said.String())
}
