package sqltests_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// A step of a transcript is a statement and the lines that psql prints for it.
type step struct {
	line      int
	statement string
	output    []string
}

// transcript reads a session of psql as a terminal shows it: a prompt, the statement, its output.
func transcript(text string, firstLine int) []step {
	var steps []step
	for i, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		switch {
		case strings.HasPrefix(line, "walle=> "), strings.HasPrefix(line, "walle=*> "), strings.HasPrefix(line, "walle=!> "):
			_, statement, _ := strings.Cut(line, "> ")
			steps = append(steps, step{line: firstLine + i, statement: statement})
		case strings.HasPrefix(line, "walle-> ") && len(steps) > 0:
			steps[len(steps)-1].statement += "\n" + strings.TrimPrefix(line, "walle-> ")
		case len(steps) > 0:
			s := &steps[len(steps)-1]
			s.output = append(s.output, strings.TrimRight(line, " "))
		}
	}
	return steps
}

// play runs the steps in one session of psql and fails the test where the output differs.
func play(t *testing.T, file, dsn string, steps []step) {
	t.Helper()
	if len(steps) == 0 {
		t.Fatalf("%s: no session found", file)
	}
	var statements []string
	for _, s := range steps {
		statements = append(statements, s.statement)
	}
	answers := psql(t, dsn, statements)
	for i, s := range steps {
		var got []string
		for line := range strings.SplitSeq(strings.TrimRight(answers[i], "\n"), "\n") {
			got = append(got, strings.TrimRight(line, " "))
		}
		want := strings.TrimRight(strings.Join(s.output, "\n"), "\n")
		if got := strings.Join(got, "\n"); s.masked(got) != s.masked(want) {
			t.Errorf("%s:%d: %s\nexpected\n%s\nactual\n%s", file, s.line, s.statement, want, got)
		}
	}
}

// kindListed is where psql 18 names the kind of relation that was asked for. Earlier versions say "relation".
var kindListed = regexp.MustCompile(`^ *List of \w+|^Did not find any \w+`)

// masked is output without what depends on psql's version, and without a claim's valid_ms and stream_id.
func (s step) masked(output string) string {
	output = kindListed.ReplaceAllString(output, "")
	if !strings.HasPrefix(s.statement, "CLAIM") && !strings.HasPrefix(s.statement, "RENEW") {
		return output
	}
	if strings.Contains(s.statement, " CONSUMER ") { // next_entry_id lies between the two
		return regexp.MustCompile(`(?m) +\d+( \| +\d+ \|) +\d+$`).ReplaceAllString(output, "$1")
	}
	return regexp.MustCompile(`(?m)\d+$`).ReplaceAllString(output, "")
}

// fenced returns the code blocks of a language in a Markdown file, each with its first line.
func fenced(t *testing.T, file, language string) (blocks []string, lines []int) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllSubmatchIndex(text, -1) {
		blocks = append(blocks, string(text[m[2]:m[3]]))
		lines = append(lines, 1+bytes.Count(text[:m[2]], []byte("\n")))
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no block of %s", file, language)
	}
	return blocks, lines
}

// TestREADME_Slow fails where the SQL of the README does not do what its comments say.
func TestREADME_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	blocks, _ := fenced(t, "../README.md", "sql")
	recorded, err := os.ReadFile("testdata/readme.txt")
	if err != nil {
		t.Fatal(err)
	}
	steps := transcript(string(recorded), 1)
	var statements []string
	for _, s := range steps {
		statements = append(statements, s.statement)
	}
	if shown := regexp.MustCompile(`(?m)^\w.*?;`).FindAllString(blocks[0], -1); !slices.Equal(shown, statements) {
		t.Errorf("the README has the statements\n%q\nbut testdata/readme.txt has\n%q", shown, statements)
	}
	play(t, "testdata/readme.txt", cluster(t, 3).DSN(1), steps)
}

// TestPsqlGuide_Slow fails where the session of the guide does not do what it shows.
func TestPsqlGuide_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	sessions, lines := fenced(t, "../docs/guide/commands.md", "psql")
	play(t, "psql.md", cluster(t, 3).DSN(1), transcript(sessions[0], lines[0]))
}

// TestPsql_Slow fails where psql shows a stream otherwise than PostgreSQL would show such a table.
func TestPsql_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	files, err := filepath.Glob("testdata/*.psql")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	c := cluster(t, 3)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			play(t, file, c.DSN(1), transcript(string(text), 1))
		})
	}
}

// TestDemo_Slow fails where walle demo does not serve, does not end when it is told to, or forgets what was appended, or where
// the lines that it suggests do not work in walle sql, also a second time.
func TestDemo_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	bin, data := walleBinary(t), filepath.Join(t.TempDir(), "data")
	ports, err := port.Hold(22) // the nodes' are 10 apart, each with the next for its peers
	if err != nil {
		t.Fatal(err)
	}
	defer ports.Close()
	for run := range 2 {
		printed, stop := startDemo(t, bin, data, ports.Port(0))
		_, lines, _ := strings.Cut(printed, "and try\n")
		out := walleSQL(t, bin, fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", ports.Addr(10)), lines)
		if n := strings.Count(out, "| hello\n"); n != run+1 || strings.Contains(out, "ERROR") {
			t.Errorf("run %d: %d entries are shown:\n%s\n%s", run+1, n, lines, out)
		}
		if lag := fmt.Sprintf(" stats |        1 |   %d\n", 2*run+1); !strings.Contains(out, lag) {
			t.Errorf("run %d: the consumer is not shown as %q:\n%s", run+1, lag, out)
		}
		stop()
	}
}

// walleSQL has walle sql run statements.
func walleSQL(t *testing.T, bin, url, statements string) string {
	t.Helper()
	installed.Client(t, "psql")
	cmd := exec.Command(bin, "sql", "--dsn", url, "--", "-X")
	cmd.Stdin = strings.NewReader(statements)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("walle sql: %v\n%s", err, out)
	}
	return string(out)
}

// startDemo returns what the demo has printed when it is ready.
func startDemo(t *testing.T, bin, data string, port int) (printed string, stop func()) {
	t.Helper()
	cmd := exec.Command(bin, "demo", "--data", data, "--sql-port", fmt.Sprint(port))
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	kill := context.AfterFunc(ctx, func() { cmd.Process.Kill() }) // ends the reading, too
	lines := bufio.NewScanner(out)
	const last = "FROM walle.consumers;"
	for !strings.Contains(printed, last) && lines.Scan() {
		printed += lines.Text() + "\n"
	}
	if !strings.Contains(printed, last) {
		cancel()
		t.Fatalf("the demo's suggestions do not end with %q:\n%s", last, printed)
	}
	return printed, func() {
		defer cancel()
		defer kill()
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		rest := ""
		for lines.Scan() {
			rest += lines.Text() + "\n"
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("the demo, told to stop: %v\n%s", err, rest)
		}
	}
}
