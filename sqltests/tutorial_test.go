package sqltests_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestTutorial_Slow follows docs/tutorial.md with real processes, and fails where psql prints anything but what it shows.
func TestTutorial_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel() // it mostly waits for leases
	r := tutorialReader{psql: installed.Client(t, "psql"), cluster: cluster(t, 3), terminals: map[string]*terminal{}}
	blocks, firstLines := fenced(t, "../docs/tutorial.md", "(?:psql|console)")
	for i, block := range blocks {
		prompt := tutorialPrompt.FindString(block) // a block shows one terminal
		for n, line := range strings.Split(block, "\n") {
			if err := r.follow(t, prompt, line); err != nil {
				t.Fatalf("tutorial.md:%d: %v", firstLines[i]+n, err)
			}
		}
	}
}

var (
	tutorialPrompt = regexp.MustCompile(`\w+=> `)
	tutorialPort   = regexp.MustCompile(`^\$ psql .*-p (\d+) `)
	tutorialNodes  = map[string]int{"7432": 1, "7442": 2, "7452": 3} // by port

	// A claim may skip a term, and valid_ms depends on how long it took.
	claimRow = regexp.MustCompile(`^( jobs +\|) +\d+( (?:\|[^|]+){3}\|) +\d+$`)
	// The tutorial leaves out most of these lines, because they depend on timing.
	optionalLine = regexp.MustCompile(`^(NOTICE|DETAIL|HINT): |^$`)
)

// tutorialReader does what a reader of the tutorial would.
type tutorialReader struct {
	psql      string
	cluster   *sqltests.Cluster
	terminals map[string]*terminal // by prompt
}

// follow runs a line if it is a command, and otherwise expects it from the psql with the given prompt.
func (r tutorialReader) follow(t *testing.T, prompt, line string) (err error) {
	switch {
	case line == "":
		return nil
	case line == "$ kill -9 $n2":
		return r.cluster.Act(t.Context(), 2, "kill")
	case strings.HasPrefix(line, "$ walle start --node n2 "):
		return r.cluster.Act(t.Context(), 2, "start")
	case tutorialPort.MatchString(line):
		node := tutorialNodes[tutorialPort.FindStringSubmatch(line)[1]]
		r.terminals[prompt], err = openTerminal(t, r.psql, r.cluster.DSN(node))
		return err
	case r.terminals[prompt] == nil:
		return fmt.Errorf("%q is not a known command, and belongs to no psql", line)
	case strings.HasPrefix(line, prompt):
		_, err = fmt.Fprintln(r.terminals[prompt].input, strings.TrimPrefix(line, prompt))
		return err
	}
	return r.terminals[prompt].expect(line)
}

// terminal is a running psql.
type terminal struct {
	input  io.Writer
	output *bufio.Scanner
}

func openTerminal(t *testing.T, psql, dsn string) (*terminal, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // killing psql ends a wait for its output
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, psql, "-X", "-P", "pager=off", dsn)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	return &terminal{input, bufio.NewScanner(output)}, nil
}

// expect returns an error unless want is the next line that psql prints, apart from optional ones.
func (term *terminal) expect(want string) error {
	for term.output.Scan() {
		got := strings.TrimRight(term.output.Text(), " ")
		if claimRow.ReplaceAllString(got, "$1$2") == claimRow.ReplaceAllString(want, "$1$2") {
			return nil
		}
		if !optionalLine.MatchString(got) {
			return fmt.Errorf("psql printed %q, want %q", got, want)
		}
	}
	return fmt.Errorf("psql ended before it printed %q", want)
}
