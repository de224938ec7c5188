package sqltests_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestPythonLeader_Slow fails unless the leader of examples/python keeps leading when its node freezes, and another
// instance goes on with its jobs when it is killed.
func TestPythonLeader_Slow(t *testing.T) {
	t.Parallel() // it mostly waits for leases and timeouts
	interpreter := python(t, "psycopg")
	c := cluster(t, 3)
	// start returns a function that reads the instance's output up to a text, and returns the rest of that line.
	start := func(name string, urls ...string) (*exec.Cmd, func(string) string) {
		args := append([]string{"../examples/python/leader.py", "--name", name}, urls...)
		cmd := exec.CommandContext(t.Context(), interpreter, args...)
		out, in := io.Pipe()
		cmd.Stderr = in
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		patience := time.AfterFunc(2*time.Minute, func() { in.Close() })
		t.Cleanup(func() {
			patience.Stop()
			out.Close()
			_ = cmd.Wait() // it was killed
		})
		lines := bufio.NewScanner(out)
		return cmd, func(text string) string {
			for lines.Scan() {
				t.Log(lines.Text())
				if _, rest, ok := strings.Cut(lines.Text(), text); ok {
					return rest
				}
			}
			t.Fatalf("%s does not say %q", name, text)
			return ""
		}
	}

	mustExec(t, connect(t, c.DSN(1)), "CREATE STREAM python_jobs")
	anna, annaSays := start("anna", c.DSN(1), c.DSN(2), c.DSN(3))
	annaSays("anna did job 1")
	if err := c.Act(t.Context(), 1, "pause"); err != nil {
		t.Fatal(err)
	}
	annaSays("anna does not lead")
	annaSays("anna leads")
	annaSays("anna did job")

	ben, benSays := start("ben", c.DSN(2), c.DSN(3))
	benSays("ben waits")
	if err := anna.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	job := benSays("ben did job ")

	// A leader that is interrupted hands over at once.
	if err := ben.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if _, err := ben.Process.Wait(); err != nil {
		t.Fatal(err)
	}
	mustExec(t, connect(t, c.DSN(2)), "CLAIM STREAM python_jobs NOWAIT")

	// Each job has one entry, so its number is its id.
	var wrong int
	query := "SELECT count(*) FROM python_jobs WHERE (convert_from(data, 'UTF8')::json->>'job')::bigint <> entry_id"
	if err := connect(t, c.DSN(2)).QueryRow(t.Context(), query).Scan(&wrong); err != nil || wrong != 0 {
		t.Errorf("up to job %s, %d jobs were repeated or skipped (%v)", job, wrong, err)
	}
}
