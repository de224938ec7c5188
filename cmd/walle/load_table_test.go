package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A file must meet a table's checks before its first row is appended, but rows that the load passes over need not.
func TestLoadTestsChecksFirst_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, `CREATE TABLE paid (id serial CHECK (id < 1e6), data text, "Cents" int CONSTRAINT positive CHECK ("Cents" > 0),
		parts int DEFAULT 1, due timestamptz, at timestamptz DEFAULT now(), CHECK ("Cents" / parts < 100), CONSTRAINT later CHECK (due > at))`)
	load := func(text string, flags ...string) *process {
		return launch(t, append([]string{"load", "--dsn", n.dsn(), "paid", inputFile(t, "paid.csv", text)}, flags...)...)
	}
	bad := "data,cents\n" + strings.Repeat("x,1\n", 70_000) + "bad,-1\nlast,\n"
	load(bad, "--dry-run").wantExit(exitRefused, `line 70002: the row violates check constraint "positive"`)
	load(bad).wantExit(exitRefused, "line 70002")
	load(bad, "--from-row=5").wantExit(exitRefused, "line 70002", "To try again: walle load", "--from-row 5 ")
	load("cents,parts\n1,1\n1,1\n1,0\n1,1\n").wantExit(exitRefused, "line 4: ", "division by zero")
	good := strings.Repeat("1,1\n", 600) // so that the next row is in a full batch of the check, but not in the first
	load("cents,parts\n"+good+"0,1\n"+good).wantExit(exitRefused, "line 602: ", `"positive"`)
	load("cents,parts\n"+good+"1,0\n"+good).wantExit(exitRefused, "line 602: ", "division by zero")
	load("data,due\nx,2001-01-01\n").wantExit(exitRefused, `"later"`)
	wantLines(t, conn, "paid", nil)
	load(bad, "--from-row=70002", "--dry-run").wantExit(exitOK, "1 row can be loaded into stream paid, from row 70002")
	load(bad, "--from-row=70002").wantExit(exitOK, "1 row is in stream paid")
	wantLines(t, conn, "paid", []string{"last"})
}

// The rows of a pipe must reach a table with a counter while the pipe is open, unless a later row has to decide how
// they are read. A later row must not lose the number that it gives.
func TestLoadEndlessPipe_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE TABLE visits (id serial PRIMARY KEY, data text, day date)")
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	p := launch(t, "load", "--dsn", n.dsn(), "--ignore-unknown", "visits", fifo)
	pipe, err := os.OpenFile(fifo, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	write := func(text string) {
		if _, err := pipe.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	arrives := func(condition string) {
		p.until("appended the row with "+condition, func() (found bool) {
			return conn.QueryRow(t.Context(), "SELECT true FROM visits WHERE "+condition).Scan(&found) == nil
		})
	}
	write(`{"data":"a","day":"01/02/2024"}` + "\n")
	p.untilSaid("waits for a value that decides")
	write(`{"data":"b","day":"31/01/2024"}` + "\n" + `{"data":`)
	arrives("id = 1 AND day = '2024-02-01'")
	write(`"c"}` + "\n")
	arrives("data = 'c'")
	write(`{"id":70,"data":"d"}` + "\n")
	p.wantExit(exitRefused, `line 4, column "id": the first rows lack it`)
	wantLines(t, conn, "visits", []string{"a", "b", "c"})
}
