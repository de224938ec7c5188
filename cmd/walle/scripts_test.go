package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"golang.org/x/text/encoding/unicode"

	"github.com/walle-log/walle/cmd/walle/scripts"
	"github.com/walle-log/walle/tools/longtest"
)

const passingScript = "query I\nSELECT 1\n----\n1\n"

func saveScript(t *testing.T, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// project is a directory with scripts, in which walle test runs.
type project struct {
	*testing.T
	dir, temp string
	env       []string
}

// newProject saves scripts by their names. The test fails if walle test leaves a temporary file behind.
func newProject(t *testing.T, files map[string]string) *project {
	p := &project{T: t, dir: t.TempDir(), temp: t.TempDir()}
	for name, text := range files {
		saveScript(t, p.dir, name, text)
	}
	t.Cleanup(func() {
		if left, err := os.ReadDir(p.temp); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v %v", left, err)
		}
	})
	return p
}

func (p *project) test(args ...string) *process {
	p.Helper()
	program, err := os.Executable()
	if err != nil {
		p.Fatal(err)
	}
	cmd := exec.Command(program, append([]string{"test"}, args...)...)
	cmd.Dir, cmd.Env = p.dir, append(append(os.Environ(), asProgram+"=1", "TMPDIR="+p.temp), p.env...)
	return launchCommand(p.T, cmd)
}

func (p *project) wantFile(name, want string) {
	p.Helper()
	if got, err := os.ReadFile(filepath.Join(p.dir, name)); err != nil || string(got) != want {
		p.Errorf("%s is %q, want %q: %v", name, got, want, err)
	}
}

// TestScriptsRefused fails if walle test passes, or starts to run scripts, although it cannot test all that it is given.
func TestScriptsRefused(t *testing.T) {
	t.Parallel()
	closed := holdPorts(t, 1).Addr(0)
	p := newProject(t, map[string]string{
		"good.slt": passingScript, "empty.slt": "# later\n", "none/notes.txt": "", "none/.hidden.slt": passingScript,
		"typo.slt":   "loop i 0 2\n\nstatment ok\nSELECT 1\n\nend\n",
		"latin.slt":  "statement ok\nSELECT 'caf\xe9'\n",
		"mac.slt":    "# old\rstatement ok\rSELECT 1\r",
		"nomark.slt": "h\x00a\x00l\x00t\x00",
		"kills.slt":  "loop i 0 1\nnode 1 kill\nend\n\n" + passingScript,
		"many.slt":   "nodes 300\n\n" + passingScript,
		"lax.test":   "query I\nSELECT 1.7\n----\n1\n",
	})
	p.env = []string{"PGHOST=127.0.0.1", "PGPORT=" + strings.Split(closed, ":")[1]}
	for args, says := range map[string]string{
		"":                                   "test what?",
		"good.slt missing*.slt":              "missing*.slt: no such file",
		"good.slt none":                      "none: the directory has no .slt file",
		"good.slt empty.slt":                 "empty.slt: the script checks nothing",
		"good.slt typo.slt":                  "walle: typo.slt:3: no such directive",
		"latin.slt":                          "latin.slt:2: the line is not UTF-8",
		"mac.slt":                            "mac.slt:1: the line has a carriage return",
		"nomark.slt":                         "UTF-16 with a byte order mark",
		"lax.test":                           "rename the file",
		"many.slt":                           "nodes must be 1 to 9",
		"good.slt --nodes 0":                 "--nodes must be",
		"good.slt --timeout 0":               "--timeout must be",
		"good.slt --certs certs":             "--certs needs --dsn",
		"good.slt --dsn=":                    "--dsn must name a host",
		"good.slt --dsn user=app":            "--dsn must name a host",
		"good.slt --nodes 1 --dsn " + closed: "--nodes is for a temporary cluster",
		"good.slt kills.slt --dsn " + closed: "run this script without --dsn",
		"good.slt --dsn a:hunter2@" + closed: "connection refused",
	} {
		run := p.test(strings.Fields(args)...)
		run.wantExit(scripts.ExitNotRun, says)
		if out := run.out.String(); strings.Contains(out, "Running") || strings.Contains(out, "hunter2") {
			t.Errorf("walle test %s says:\n%s", args, out)
		}
	}
}

// TestScriptsInGuide_Slow fails if the manual's script does not pass, or does not fail, as the manual shows.
func TestScriptsInGuide_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/guide/test.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```(?:text\n|console\n.*?\n)(.*?)```").FindAllStringSubmatch(string(page), -1)
	script, success, failure := blocks[0][1], blocks[1][1], blocks[2][1]
	p := newProject(t, map[string]string{"fencing.slt": script})
	p.test("fencing.slt").wantExit(exitOK, success)
	saveScript(t, p.dir, "fencing.slt", strings.Replace(script, "2  report", "2  invoice", 1))
	p.test("fencing.slt").wantExit(scripts.ExitFailed, failure)
}

// TestScriptsOnTemporaryClusters_Slow fails if a script sees another one's streams or the environment's settings, or
// gets the wrong verdict.
func TestScriptsOnTemporaryClusters_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const creates = "statement ok\nCREATE STREAM s\n\n"
	p := newProject(t, map[string]string{
		"tests/a.slt":      creates + "query T\nSHOW timezone\n----\nUTC\n\nhalt\n\n" + passingScript,
		"tests/deep/b.SLT": "nodes 2\n\n" + creates + "query I\nSELECT count(*) FROM walle.nodes\n----\n2\n\nnode 2 pause\nnode 2 stop",
		"twice.slt":        "node 1 start\n\n" + passingScript,
		"frozen.slt":       passingScript + "\nnode 1 pause\n\n" + passingScript,
		"skipped.slt":      "onlyif one\nhalt\n\n" + passingScript,
	})
	p.env = []string{"PGHOST=127.0.0.1", "PGPORT=" + strings.Split(holdPorts(t, 1).Addr(0), ":")[1], "PGTZ=Asia/Tokyo", "PGSERVICE=none"}
	p.test("--nodes", "1", "tests", "tests/a.slt").wantExit(exitOK, "a.slt: 2 records checked, 1 skipped", "2 passed\n")
	p.test("--nodes", "1", "--timeout", "3s", "frozen.slt").wantExit(scripts.ExitFailed, "frozen.slt:8: no answer: timed out after 3s")
	p.test("--nodes", "1", "skipped.slt", "twice.slt").wantExit(scripts.ExitNotRun,
		"skipped.slt: the script checks nothing", "twice.slt:1: node 1 runs already", "2 could not be run")
}

// TestScriptsInterrupted_Slow fails if Ctrl-C leaves a temporary cluster's data behind, or counts as a success.
func TestScriptsInterrupted_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	p := newProject(t, map[string]string{"waits.slt": "notice never\n"})
	run := p.test("--nodes", "1", "--timeout", "1h", "waits.slt")
	run.until("started a node", func() bool {
		found, _ := filepath.Glob(filepath.Join(p.temp, "*", "n1"))
		return len(found) > 0
	})
	interruptScripts(run)
}

func interruptScripts(run *process) {
	run.t.Helper()
	if err := run.cmd.Process.Signal(syscall.SIGINT); err != nil {
		run.t.Fatal(err)
	}
	run.wantExit(scripts.ExitNotRun, "walle: interrupted")
}

// TestScriptsWithDSN_Slow runs scripts on a node that has a stream of its own.
func TestScriptsWithDSN_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+n.sql+"/walle?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for _, sql := range []string{"CREATE STREAM orders", "CLAIM STREAM orders", "INSERT INTO orders (data) VALUES ('real')", "RELEASE STREAM orders"} {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	dsn := "--dsn=walle@" + n.sql
	t.Run("streams", func(t *testing.T) { testScriptsSpareStreams(t, dsn, conn) })
	t.Run("rewrite", func(t *testing.T) { testScriptsRewrite(t, dsn) })
}

// testScriptsSpareStreams fails if a script harms a stream that it has not created, or leaves one of its own behind.
func testScriptsSpareStreams(t *testing.T, dsn string, conn *pgx.Conn) {
	p := newProject(t, map[string]string{
		"replaces.slt": "stream ORDERS\n\n" + passingScript,
		"creates.slt":  "statement ok\nCREATE STREAM orders\n\nstatement ok\nDROP STREAM orders\n",
		"own.slt":      "stream \"My own\"\n\nstream \"My own\"\n\nstatement ok\nCREATE CONSUMER c ON \"My own\"\n",
		"fails.slt":    "stream mine\n\nstatement ok\nBEGIN\n\nstatement ok\nSELECT 1/0\n",
		"waits.slt":    "stream mine\n\nconnection standby\n\nasync\nstatement ok\nCLAIM STREAM mine\n\nawait standby\n",
		"swaps.slt": "stream mine\n\nstatement ok\nDROP STREAM mine\n\n" +
			"statement ok\nALTER STREAM orders RENAME TO mine\n",
	})
	value := func(sql string) (text string) {
		if err := conn.QueryRow(t.Context(), sql).Scan(&text); err != nil {
			t.Fatal(err)
		}
		return text
	}
	const streams = "SELECT string_agg(name || ':' || tail_entry_id, ' ' ORDER BY name) FROM walle.streams"
	p.test(dsn, "replaces.slt").wantExit(scripts.ExitNotRun, "on the real cluster at 127.0.0.1:", "replaces.slt:1: stream ORDERS exists")
	p.test(dsn, "creates.slt").wantExit(scripts.ExitFailed, "42P07", "1 skipped")
	p.test(dsn, "--rewrite", "creates.slt").wantExit(scripts.ExitFailed, "the file is unchanged")
	p.test(dsn, "own.slt", "fails.slt").wantExit(scripts.ExitFailed, "1 passed, 1 failed")
	run := p.test(dsn, "--timeout", "1h", "waits.slt")
	run.until("had a standby", func() bool {
		return value("SELECT count(*)::text FROM walle.writers WHERE stream = 'mine' AND cardinality(standbys) > 0") == "1"
	})
	interruptScripts(run)
	if got := value(streams); got != "orders:1" {
		t.Errorf("the streams are %s", got)
	}
	p.test(dsn, "swaps.slt").wantExit(exitOK)
	if got := value(streams); got != "mine:1" {
		t.Errorf("after a rename, the streams are %s", got)
	}
}

// testScriptsRewrite fails if --rewrite changes more than the answers, or hides an append that should have failed.
func testScriptsRewrite(t *testing.T, dsn string) {
	const (
		before = "# café\nquery T\nSELECT 'é'\n\n# next\nstatement error\nSELECT 1/0\n"
		after  = "# café\nquery T\nSELECT 'é'\n----\né\n\n# next\nstatement error\nSELECT 1/0\n----\n22012: division by zero\n"
		flips  = before + "\nstatement error ^WA001\nSELECT 1\n"
	)
	p := newProject(t, map[string]string{"flips.slt": flips})
	p.test(dsn, "--rewrite", "flips.slt").wantExit(scripts.ExitFailed, "succeeded, expected an error like ^WA001")
	p.wantFile("flips.slt", flips)

	windows := func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }
	inUTF16 := func(text string) string {
		text, _ = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(windows(text))
		return text
	}
	link := filepath.Join(p.dir, "link.slt")
	if err := os.Symlink("saved.slt", link); err != nil {
		t.Fatal(err)
	}
	for _, save := range []func(string) string{strings.Clone, windows, inUTF16} {
		saveScript(t, p.dir, "saved.slt", save(strings.TrimSuffix(before, "\n")))
		p.test(dsn, "--rewrite", link).wantExit(exitOK, "+ é", "2 changed", "1 rewritten")
		p.wantFile("saved.slt", save(after))
		p.test(dsn, link).wantExit(exitOK, "1 passed")
	}
}
