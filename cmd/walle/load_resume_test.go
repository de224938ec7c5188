package main

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A load that begins at a later row must end with each row once, wherever it fails, if the user does as they are told.
func TestLoadResumesFromRow_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE STREAM s (data text, n int)", "CLAIM STREAM s WITH (lease = '10min')",
		"INSERT INTO s VALUES ('a', 1)")
	file := inputFile(t, "s.csv", "data,n\na,1\nb,2\nc,bad\n")
	load := func(flags ...string) *process {
		return launch(t, append([]string{"load", "--dsn", n.dsn(), "s", file}, flags...)...)
	}
	follow := func(failed *process) *process {
		failed.wantExit(exitRefused, "Nothing was appended. To try again: walle ")
		hint := regexp.MustCompile(`To try again: walle (.*)`).FindStringSubmatch(failed.out.String())[1]
		return launch(t, strings.Fields(strings.ReplaceAll(hint, "'", ""))...)
	}
	follow(load("--from-row", "2")).wantExit(exitRefused, "line 4")
	if err := os.WriteFile(file, []byte("data,n\na,1\nb,2\nc,3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	load().wantExit(exitRefused, "--from-row 2 continues that load")

	p := load("--from-row", "2")
	p.untilSaid("waits for")
	if err := p.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	p.wantExit(exitRefused, "interrupted")
	execute(t, conn, "RELEASE STREAM s")
	follow(p).wantExit(exitOK, "2 rows are in stream s")
	load("--from-row", "2").wantExit(exitOK, "has appended nothing")
	load().wantExit(exitOK, "was told to begin with row 2")
	load("--from-row", "3").wantExit(exitRefused, "--restart --from-row 3 appends them again")
	wantLines(t, conn, "s", []string{"a", "b", "c"})
}

// The same command must append each row of a file once: when it has ended, when the file has grown, and when another
// file has taken its name.
func TestLoadRemembersItsEnd_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE TABLE t (data text, n int)", "CREATE STREAM other (data text, n int)")
	file := inputFile(t, "t.csv", "")
	load := func(stream, rows string, flags ...string) *process {
		if rows != "" {
			if err := os.WriteFile(file, []byte("data,n\n"+rows), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return launch(t, append([]string{"load", "--dsn", n.dsn(), stream, file}, flags...)...)
	}
	load("t", "a,1\nb,2\n").wantExit(exitOK)
	load("other", "").wantExit(exitOK)
	load("t", "").wantExit(exitOK, "has appended nothing")
	load("t", "a,1\nb,2\nc,3\n").wantExit(exitOK, "3 rows are in stream t")
	load("t", "a,1\nB,2\nc,3\n").wantExit(exitRefused, "--restart")
	load("t", "d,4\n").wantExit(exitOK, "1 row is in stream t")
	execute(t, conn, "ALTER TABLE t ALTER n TYPE bigint")
	load("t", "").wantExit(exitRefused, "only the stream's columns have")
	load("t", "", "--restart").wantExit(exitOK)
	wantLines(t, conn, "t", []string{"a", "b", "c", "d", "d"})
	wantLines(t, conn, "other", []string{"a", "b"})

	execute(t, conn, "TRIM STREAM t TO 6")
	load("t", "").wantExit(exitRefused, "trimmed or emptied", "--restart --from-row 1 appends them again")
	execute(t, conn, "CREATE ROLE writer LOGIN", "GRANT INSERT ON t TO writer")
	load("t", "", "--dsn", "postgres://writer@"+n.sql+"/walle").wantExit(exitRefused, "trimmed or emptied")
	load("t", "", "--restart", "--from-row", "1").wantExit(exitOK)
	wantLines(t, conn, "t", []string{"d"})

	// A load that has left out all rows must not leave out other ones later.
	same := strings.Repeat("e,5\n", 1000)
	load("t", same+"f,6\n", "--from-row", "1002").wantExit(exitOK, "0 rows are in stream t")
	load("t", same+"g,7\n").wantExit(exitRefused, "are not the same")
}
