package sqltests_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestFrozenNode_Slow fails if a driver hangs on a frozen node, although it follows the manual's table of deadlines.
//
// Each driver has a program, which gets the driver's name and URLs to try in order. It connects and prints the node's
// name. The test then freezes that node, and closes the program's input. The program prints "gave up" when its next
// statement has missed the deadline. Then it connects again, beginning with the frozen node, and prints the new name.
func TestFrozenNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	dir := t.TempDir()
	var probes []*probe
	// psql is in the first row. It has to start last, because its deadline runs from its start.
	for _, a := range slices.Backward(deadlineAdvice(t)) {
		t.Run("connect/"+a.driver, func(subtest *testing.T) {
			command, source := probeCommand(subtest, dir, a.driver)
			a.checkFollowedBy(subtest, source)
			p := startProbe(t.Context(), subtest, a.driver, slices.Concat(command, []string{a.driver}, a.urls(c)))
			t.Cleanup(func() { _ = p.cmd.Wait() }) // the end of the test kills it
			p.says(subtest, "n1")
			probes = append(probes, p)
		})
	}
	mustAct(t, c, 1, "pause")
	for _, p := range probes {
		p.input.Close()
	}
	for _, p := range probes {
		t.Run("leave/"+p.driver, func(t *testing.T) {
			p.says(t, "gave up")
			p.says(t, "n2", "n3") // on a busy machine, n2 may miss the timeout too
		})
	}
}

// advice is what the table says about one driver.
type advice struct {
	driver, parameters string
	triesNextHost      bool
	code               []string // what the program has to contain
}

func deadlineAdvice(t *testing.T) (all []advice) {
	page, err := os.ReadFile("../docs/guide/drivers.md")
	if err != nil {
		t.Fatal(err)
	}
	table := regexp.MustCompile(`(?s)\n## Deadlines\n.*?---\|\n(.*?)\n\n`).FindSubmatch(page)
	if table == nil {
		t.Fatal("the page has no table of deadlines")
	}
	for row := range strings.Lines(string(table[1])) {
		cells := strings.Split(row, "|")
		a := advice{parameters: strings.Trim(cells[2], " `"), triesNextHost: strings.HasPrefix(cells[3], " yes")}
		for _, span := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(cells[4], -1) {
			a.code = append(a.code, span[1])
		}
		for a.driver = range strings.SplitSeq(strings.TrimSpace(cells[1]), ", ") {
			all = append(all, a)
		}
	}
	return all
}

func (a advice) checkFollowedBy(t *testing.T, source string) {
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	for _, code := range a.code {
		if !strings.Contains(string(text), code) {
			t.Errorf("the manual advises %q, which %s does not use", code, source)
		}
	}
}

// urls disables TLS, because JDBC has a timeout of its own for that handshake, which could hide a missing one.
func (a advice) urls(c *sqltests.Cluster) (urls []string) {
	hosts := []string{c.Addr(1), c.Addr(2), c.Addr(3)}
	if a.triesNextHost {
		hosts = []string{strings.Join(hosts, ",")}
	}
	for _, host := range hosts {
		urls = append(urls, strings.TrimSuffix(fmt.Sprintf("postgres://app@%s/walle?sslmode=disable&%s", host, a.parameters), "&"))
	}
	return urls
}

// probeCommand returns the start of the command that runs a driver's program, and its source. It may build in dir.
func probeCommand(t *testing.T, dir, driver string) (command []string, source string) {
	switch driver {
	case "psql":
		installed.Client(t, "psql")
		command, source = []string{"sh"}, "psql.sh"
	case "psycopg", "psycopg2", "asyncpg":
		command, source = []string{python(t, driver)}, "drivers.py"
	case "SQLAlchemy", "Django":
		command, source = []string{python(t, "psycopg2", strings.ToLower(driver))}, "drivers.py"
	case "node-postgres", "Knex", "Sequelize", "postgres.js":
		command, source = node(t), "drivers.js"
	case "JDBC":
		command, source = java(t), "Jdbc.java"
	case "Ruby's pg", "ActiveRecord":
		needDriver(t, driver, "ruby", "-r", "active_record", "-r", "pg", "-e", "")
		command, source = []string{"ruby"}, "drivers.rb"
	case "DBD::Pg":
		needDriver(t, driver, "perl", "-MDBD::Pg", "-e1")
		command, source = []string{"perl"}, "dbd_pg.pl"
	case "pgx", "GORM", "lib/pq":
		program := filepath.Join(dir, "frozen")
		application(t, "go", "-C", "testdata/go", "build", "-buildvcs=false", "-o", program, "./frozen")
		return []string{program}, "testdata/go/frozen/main.go"
	default:
		t.Fatal("the manual names a driver that has no program")
	}
	source = "testdata/frozen/" + source
	return append(command, source), source
}

// A probe is the running program of one driver.
type probe struct {
	driver string
	cmd    *exec.Cmd
	input  io.Closer
	lines  *bufio.Scanner
	errors strings.Builder
}

func startProbe(ctx context.Context, t *testing.T, driver string, command []string) *probe {
	p := &probe{driver: driver, cmd: exec.CommandContext(ctx, command[0], command[1:]...)}
	p.cmd.Stderr = &p.errors
	var err error
	if p.input, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	output, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.lines = bufio.NewScanner(output)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

// says fails unless the program's next line is one of these.
func (p *probe) says(t *testing.T, want ...string) {
	t.Helper()
	hung := time.AfterFunc(driverTimeout, func() { _ = p.cmd.Process.Kill() }) // it may have ended
	defer hung.Stop()
	if p.lines.Scan() && slices.Contains(want, p.lines.Text()) {
		return
	}
	p.input.Close()
	err := p.cmd.Wait()
	t.Fatalf("the program says %q, want one of %q: %v\n%s", p.lines.Text(), want, err, &p.errors)
}
