package sqltests_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestWorkerExamples_Slow fails if a worker of examples/workers does not finish an entry that crashes it once or outlasts the
// timeout, or does not park one that always fails, while a column is added and its node is killed.
func TestWorkerExamples_Slow(t *testing.T) {
	t.Parallel() // it mostly waits for the slow handlers
	programs := map[string][]string{
		"python": {"env", "PYTHONPATH=../examples/workers", python(t, "psycopg"), "-B", "testdata/workers/handler.py"},
		"node":   append(node(t), "testdata/workers/handler.cjs"),
	}
	c := cluster(t, 3)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s, conn := scenario{t, ctx}, connect(t, c.DSN(3))
	execute := func(sql string) {
		_, err := conn.Exec(ctx, sql)
		s.must(err)
	}
	both := func(rows string) func() bool {
		return func() (ok bool) { return conn.QueryRow(ctx, "SELECT count(*) = 2 FROM "+rows).Scan(&ok) == nil && ok }
	}
	execute("CREATE STREAM tasks (task text, receipt text) WITH (writers = 'any')")
	execute("INSERT INTO tasks VALUES ('crash'), ('quick')")
	out := new(programOutput)
	defer func() { t.Log(out) }()
	for name, argv := range programs {
		execute("CREATE CONSUMER " + name + " ON tasks WITH (readers = 'any', timeout = '3s', retry_delay = '1ms')")
		running.Go(func() {
			for range 2 { // only the handler may crash it
				cmd := exec.CommandContext(ctx, argv[0], append(argv[1:], name, c.DSN(1), c.DSN(2))...)
				cmd.Stdout, cmd.Stderr = out, out
				_ = cmd.Run() // it never succeeds
			}
			cancel()
		})
	}
	s.until("both run again", func() bool { return strings.Count(out.String(), "did quick") >= 2 })
	execute("ALTER STREAM tasks ADD COLUMN note text")
	execute("INSERT INTO tasks VALUES ('slow', 'R-1'), ('fail', 'R-2')")
	s.until("the slow handlers run", both("walle.deliveries WHERE entry_id = 3"))
	s.must(c.Act(ctx, 1, "kill"))
	s.until("the failing entry is parked", both("walle.deliveries WHERE state = 'parked' AND error LIKE '%no such address%'"))
	s.until("the others are done", both("walle.consumers WHERE entry_id = 3"))
	for _, task := range []string{"crash", "slow R-1"} {
		s.until("both did "+task, func() bool { return strings.Count(out.String(), "did "+task) >= 2 })
	}
}

// TestWorkersGuide_Slow fails if the guide shows other code than TestWorkerExamples_Slow runs.
func TestWorkersGuide_Slow(t *testing.T) {
	blocks, _ := fenced(t, "../docs/guide/workers.md", "python")
	if source, err := os.ReadFile("../examples/workers/worker.py"); !strings.Contains(string(source), blocks[0]) {
		t.Errorf("worker.py lacks the guide's code; error %v", err)
	}
}
