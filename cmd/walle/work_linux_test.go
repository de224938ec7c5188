package main

import (
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestWorkGuard_Slow fails if a descendant with its own session outlives a command that was cut short.
func TestWorkGuard_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	signal := func(s syscall.Signal) func(*process) { return func(p *process) { _ = p.cmd.Process.Signal(s) } }
	for name, end := range map[string]func(*process){
		"ended": signal(syscall.SIGTERM), "killed": signal(syscall.SIGKILL), "frozen": signal(syscall.SIGSTOP),
		"unguarded": func(p *process) { killGuard(p); p.wantExit(1, "lead-guard has exited") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := leadTest{t, n.sql, name, t.TempDir()}
			l.exec("CREATE STREAM " + name + " WITH (writers = 'any')")
			l.exec("CREATE CONSUMER " + name + " ON " + name + " WITH (readers = 'any', timeout = '2s', retry_for = '1h')")
			l.exec("INSERT INTO " + name + " VALUES ('job')")
			work := func(script string) *process {
				return launch(t, "work", "--dsn", "walle@"+n.sql, "--grace", "0", name, "--", "sh", "-c", script, l.dir)
			}
			wantNoWriter := l.pipe()
			first := work(`setsid sh -c 'trap "" TERM; echo started >&2; exec sleep 600 2>&-' >"$0/pipe" & wait`)
			first.awaitSaid("started")
			end(first)
			work("echo next").awaitSaid("next")
			wantNoWriter()
		})
	}
}
