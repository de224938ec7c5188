package sqltests_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/walle-log/walle/internal/slt"
	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

const (
	allFiles = "slt/*.slt"
	// queries are the scripts after the topics of PostgreSQL's own regression tests.
	queries = "slt/query/*.slt"
)

var (
	files   = flag.String("files", allFiles, "run the scripts that match `GLOB`")
	rewrite = flag.Bool("rewrite", false, "write what was answered into the scripts")
	bin     = flag.String("bin", "", "test this walle `binary` instead of $WALLE_PROGRAM, or of building one")
	dsns    []string
)

// TestScripts fails where what a user sees is not what the scripts say, in WALLE or in PostgreSQL. The subtests
// one and three together run each script once; the slow ones repeat them on PostgreSQL and with the extended protocol.
func TestScripts(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob(filepath.Join(*released, *files))
	if err == nil && *files == allFiles {
		var more []string
		more, err = filepath.Glob(filepath.Join(*released, queries))
		names = append(names, more...)
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(names) == 0 {
		t.Fatalf("no script matches %q", *files)
	}
	rewritten := map[string]bool{}
	if dsns != nil {
		runScripts(t, given(t), names, rewritten)
		return
	}
	run := func(name string, names []string, start func(*testing.T) slt.Target) {
		if len(names) == 0 {
			return
		}
		t.Run(name, func(t *testing.T) {
			if strings.HasSuffix(name, "_Slow") && *files == allFiles && !*rewrite {
				longtest.Slow(t)
			}
			if !*rewrite { // which goes by the order of the targets
				t.Parallel()
			}
			runScripts(t, start(t), names, rewritten)
		})
	}
	forOne, others := byNodes(t, names)
	three := func(t *testing.T) slt.Target { return cluster(t, 3).Target(slt.Extended) }
	run("postgresql_Slow", names, func(t *testing.T) slt.Target { return oracle(t).Target(slt.Simple) })
	run("one", forOne, func(t *testing.T) slt.Target { return cluster(t, 1).Target(slt.Simple) })
	run("three", others, three)
	run("three_Slow", forOne, three)
}

// byNodes separates the scripts that apply to a single node with the simple protocol from the others.
func byNodes(t *testing.T, names []string) (forOne, others []string) {
	one := slt.Target{System: "walle", Protocol: slt.Simple, Nodes: 1}
	for _, name := range names {
		if script := readScript(t, name); script.Needs() == 1 || script.Skips(one) == "" {
			forOne = append(forOne, name)
		} else {
			others = append(others, name)
		}
	}
	return forOne, others
}

func readScript(t *testing.T, name string) *slt.Script {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	script, err := slt.Parse(name, string(text))
	if err != nil {
		t.Fatal(err)
	}
	return script
}

// runScripts runs each script that has something to say about target. The first target to run a
// script is the one to rewrite it: the oracle, where it can.
func runScripts(t *testing.T, target slt.Target, names []string, rewritten map[string]bool) {
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".slt"), func(t *testing.T) {
			script := readScript(t, name)
			if reason := script.Skips(target); reason != "" {
				t.Skip(reason)
			}
			target, known := target, differencesOf(t, name)
			known.cut(script)
			leavesObjects := len(known) > 0
			// Health covers the streams of other scripts too, whose replicas may lag for longer than a record retries.
			needsHealth := filepath.Base(name) == "monitoring.slt" && target.System == "walle" && dsns == nil
			switch empty := script.NeedsEmptyDatabase() && dsns == nil; {
			case empty && target.System == "postgresql":
				target = oracle(t).Target(target.Protocol)
			case empty, leavesObjects, needsHealth, script.ActsOnNodes(), script.SetsPassword() && target.System == "walle" && dsns == nil:
				if !*rewrite {
					t.Parallel() // it mostly waits for leases and timeouts
				}
				target = cluster(t, target.Nodes).Target(target.Protocol)
			}
			problems := slt.RunScript(t.Context(), target, script).Problems
			if *rewrite && !rewritten[name] {
				rewritten[name] = true
				if err := os.WriteFile(name, []byte(script.Rewrite(problems)), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			for _, p := range known.unlisted(t, problems) {
				t.Errorf("%s", p)
			}
		})
	}
}

// given is the target of -dsn.
func given(t *testing.T) slt.Target {
	system := "postgresql"
	s, err := slt.Open(t.Context(), dsns[0], slt.Simple)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	res, err := s.Exec(t.Context(), "SELECT version()", nil)
	if err != nil || res.Failed {
		t.Fatalf("version(): %v %s", err, res.Error)
	}
	if strings.Contains(strings.ToLower(*res.Rows[0][0]), "walle") {
		system = "walle"
	}
	return slt.Target{
		System: system, Protocol: slt.Simple, Nodes: len(dsns),
		Open: func(ctx context.Context, node int) (slt.Session, error) {
			return slt.Open(ctx, dsns[node-1], slt.Simple)
		},
	}
}

// oracle starts a PostgreSQL whose answers WALLE has to give.
func oracle(t testing.TB) *sqltests.Oracle {
	t.Helper()
	return postgres(t, installed.Reference())
}

// postgres starts a PostgreSQL that lives as long as the test.
func postgres(t testing.TB, valid installed.Versions, settings ...string) *sqltests.Oracle {
	t.Helper()
	o, err := sqltests.StartOracle(t.Context(), valid, settings...)
	if errors.Is(err, installed.ErrNoServer) {
		installed.Need(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	})
	return o
}

// cluster starts n nodes that live as long as the test.
func cluster(t testing.TB, n int, env ...string) *sqltests.Cluster {
	t.Helper()
	c, err := sqltests.StartCluster(t.Context(), walleBinary(t), t.TempDir(), n, env...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// built is the walle binary, built at most once a run.
var built struct {
	once sync.Once
	dir  string
	bin  string
	err  error
}

func walleBinary(t testing.TB) string {
	t.Helper()
	if program := cmp.Or(*bin, os.Getenv("WALLE_PROGRAM")); program != "" {
		return program
	}
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "walle-bin-"); built.err == nil {
			built.bin, built.err = rig.Program(built.dir)
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return built.bin
}

func TestMain(m *testing.M) {
	flag.Func("dsn", "run against the servers of this `DSN` (several hosts, or repeated: several nodes)", func(s string) error {
		nodes, err := sqltests.SplitDSN(s)
		dsns = append(dsns, nodes...)
		return err
	})
	longtest.MostlyWaiting()
	flag.Parse()
	if chosen := dsns != nil || *rewrite || *files != allFiles; chosen && flag.Lookup("test.run").Value.String() == "" {
		// Who chooses scripts or servers does not want the tests that have their own.
		if err := flag.Set("test.run", "^TestScripts$"); err != nil {
			panic(err)
		}
	}
	code := m.Run()
	if built.dir != "" {
		os.RemoveAll(built.dir)
	}
	os.Exit(code)
}
