package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestLead_Slow runs walle lead against one node. The client's own tests cover the faults of nodes.
func TestLead_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	for name, test := range map[string]func(leadTest){
		"command":  leadTest.command,
		"refusals": leadTest.refusals,
		"signals":  leadTest.signals,
		"service":  leadTest.service,
		"force":    leadTest.force,
		"killed":   func(l leadTest) { l.takeover(syscall.SIGKILL) },
		"frozen":   func(l leadTest) { l.takeover(syscall.SIGSTOP) },
		"cron":     leadTest.cron,
		"guard":    leadTest.guard,
		"grace":    leadTest.grace,
		"stopped":  leadTest.stopped,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(leadTest{t, n.sql, name, t.TempDir()})
		})
	}
}

// TestLeadWithoutNode_Slow fails where a restart of the node stops the command, or the command outlives a lease that cannot be
// renewed.
func TestLeadWithoutNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	node := n.launch(t, n.alone()...)
	const script = `trap 'echo got TERM; exit 3' TERM; echo started; sleep 600 & wait`
	l := leadTest{t, n.sql, "long", t.TempDir()}
	long := l.lead(script, "--grace", "1s")
	long.untilSaid("started")
	short := leadTest{t, n.sql, "short", l.dir}.lead(script, "--lease", "4s", "--grace", "2s")
	short.untilSaid("started")

	node.kill()
	short.wantExit(76, "got TERM", "the command was stopped")
	n.wantServing(n.launch(t, n.alone()...))
	_ = long.cmd.Process.Signal(syscall.SIGTERM)
	long.wantExit(3)
}

type leadTest struct {
	*testing.T
	address, stream, dir string
}

// lead runs a shell script, whose $0 is a directory.
func (l leadTest) lead(script string, flags ...string) *process {
	args := append([]string{"lead", "--dsn", "walle@" + l.address, "--create", "--lease", "10m"}, flags...)
	return launch(l.T, append(args, l.stream, "--", "sh", "-c", script, l.dir)...)
}

func (p *process) untilSaid(text string) {
	p.t.Helper()
	p.until("said "+text, func() bool { return strings.Contains(p.out.String(), text) })
}

func (l leadTest) exec(sql string) {
	conn, err := pgx.Connect(l.Context(), "postgres://walle@"+l.address+"/walle")
	if err == nil {
		defer conn.Close(l.Context())
		_, err = conn.Exec(l.Context(), sql)
	}
	if err != nil {
		l.Fatal(err)
	}
}

// command fails where the child lacks its input, files, arguments, variables or mask, or its exit code is lost.
func (l leadTest) command() {
	l.exec("CREATE STREAM command")
	l.exec("CLAIM STREAM command; INSERT INTO command (data) VALUES ('a'), ('b')")
	cmd := exec.Command("sh", "-c", `umask 002; echo input | "$@" 3>&1`, "-", os.Args[0],
		"lead", "--dsn", l.address, "command", "--",
		"sh", "-c", `cat >&3; umask; echo "$0 $WALLE_STREAM $WALLE_TERM $WALLE_TAIL_ENTRY_ID"; exit 7`, "$HOME; --help")
	cmd.Env = append(os.Environ(), asProgram+"=1")
	out, _ := cmd.CombinedOutput()
	want := regexp.MustCompile(`^input\n0?002\n\$HOME; --help command [2-9] 2\n$`)
	if !want.Match(out) || cmd.ProcessState.ExitCode() != 7 {
		l.Fatalf("%v, and said:\n%s", cmd.ProcessState, out)
	}
}

// service fails where a stream that was created for a service admits another program, or not that service.
func (l leadTest) service() {
	l.lead("exit 7", "--service", "cron").wantExit(7)
	l.lead("exit 7").wantExit(75, `only service "cron"`)
	l.lead("exit 7", "--service", "cron").wantExit(7)
}

// refusals fails where a command that cannot run waits, or ends with a misleading code.
func (l leadTest) refusals() {
	garbage := filepath.Join(l.dir, "garbage")
	if err := os.WriteFile(garbage, []byte("no program"), 0o755); err != nil {
		l.Fatal(err)
	}
	for _, c := range []struct {
		args string
		code int
		text string
	}{
		{"s true", 1, "STREAM -- COMMAND"},
		{"--lease 2s --grace 2s s -- true", 1, "more than half of the lease"},
		{"s -- no-such-command", 127, "cannot start the command"},
		{"missing -- true", 75, "42P01"},
		{"--create --lease 10m garbage -- " + garbage, 126, "cannot start the command"},
		{"--nowait garbage -- true", 0, ""}, // the stream was released
	} {
		launch(l.T, append([]string{"lead", "--dsn", l.address}, strings.Fields(c.args)...)...).wantExit(c.code, c.text)
	}
}

// signals fails where a signal does not reach the child, or a wrapper that has not got the claim starts one.
func (l leadTest) signals() {
	first := l.lead(`trap 'echo got USR1' USR1; echo started; while :; do sleep 600 & wait; done`,
		"--name", "anna", "--grace", "1s")
	first.untilSaid("started")
	l.lead("true", "--nowait").wantExit(75, "anna")
	l.lead("true", "--timeout", "50ms").wantExit(75, "--timeout")

	waiting := l.waiting()
	_ = waiting.cmd.Process.Signal(syscall.SIGTERM)
	waiting.wantExit(75, "terminated")

	next := l.lead("echo next")
	_ = first.cmd.Process.Signal(syscall.SIGUSR1)
	first.untilSaid("got USR1")
	_ = first.cmd.Process.Signal(syscall.SIGTERM)
	first.wantExit(128 + int(syscall.SIGTERM))
	next.wantExit(0, "next")
}

// force fails where a child that ignores SIGTERM is not warned, or outlives the claim.
func (l leadTest) force() {
	p := l.lead(`trap 'echo got TERM' TERM; echo started; while :; do sleep 600 & wait; done`, "--grace", "3s")
	p.untilSaid("started")
	go l.claimByForce()
	p.wantExit(76, "got TERM", "fenced")
}

// claimByForce waits for the lease, until the test ends.
func (l leadTest) claimByForce() {
	if conn, err := pgx.Connect(l.Context(), "postgres://walle@"+l.address+"/walle"); err == nil {
		_, _ = conn.Exec(l.Context(), "CLAIM STREAM "+l.stream+" FORCE")
	}
}

// grace fails where the worker of a shell script is killed as soon as SIGTERM has ended the shell.
func (l leadTest) grace() {
	// The worker cleans up only when the shell is gone, and takes a while.
	const script = `(trap 'while kill -0 $$ 2>/dev/null; do sleep 0.05; done; sleep 0.1; echo cleaned up; exit' TERM
		echo started; while :; do sleep 0.05; done); echo unreachable`
	p := l.lead(script, "--grace", "10s")
	p.untilSaid("started")
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	p.wantExit(128+int(syscall.SIGTERM), "cleaned up")

	p = l.lead(script, "--grace", "10s")
	p.untilSaid("started")
	go l.claimByForce()
	p.wantExit(76, "cleaned up")
}

// stopped fails where a command that a signal has stopped keeps the claim.
func (l leadTest) stopped() {
	first := l.lead("echo started; kill -STOP $$", "--lease", "3s")
	first.untilSaid("started")
	l.lead("echo next").wantExit(0, "next")
	first.wantExit(76)
}

// guard fails where the command runs, or would be started, although its guard has died.
func (l leadTest) guard() {
	if runtime.GOOS != "linux" {
		l.Skip("the guard is found through /proc")
	}
	first := l.lead("echo started; exec sleep 600")
	first.untilSaid("started")
	waiting := l.waiting()
	killGuard(waiting)
	waiting.wantExit(75, "lead-guard has exited")
	killGuard(first)
	first.wantExit(76, "lead-guard has exited")
}

// killGuard kills the wrapper's only child.
func killGuard(p *process) {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path)
		var pid, parent int
		var name, state string
		_, _ = fmt.Sscan(string(stat), &pid, &name, &state, &parent)
		if parent == p.cmd.Process.Pid {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			return
		}
	}
}

// waiting starts a wrapper for a stream that is held, and returns when that has connected.
func (l leadTest) waiting() *process {
	p := l.lead("true", "--dsn", "postgres://walle@"+l.address+"/walle?application_name="+l.stream)
	l.untilConnected(p)
	return p
}

// untilConnected waits for a session whose application_name is the stream's name.
func (l leadTest) untilConnected(p *process) {
	conn, err := pgx.Connect(l.Context(), "postgres://walle@"+l.address+"/walle")
	if err != nil {
		l.Fatal(err)
	}
	defer conn.Close(l.Context())
	p.until("connected", func() bool {
		const sql = "SELECT pid FROM walle.sessions WHERE application_name = $1"
		return conn.QueryRow(l.Context(), sql, l.stream).Scan(nil) == nil
	})
}

// pipe makes $0/pipe. A process that has opened it for writing shows that it is alive.
func (l leadTest) pipe() (wantNoWriter func()) {
	pipe := filepath.Join(l.dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		l.Fatal(err)
	}
	fd, err := syscall.Open(pipe, syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { syscall.Close(fd) })
	return func() {
		if _, err := syscall.Read(fd, make([]byte, 1)); err != nil {
			l.Fatalf("a descendant still runs: %v", err)
		}
	}
}

// takeover fails where a grandchild of a wrapper that was killed or frozen still runs when the successor starts.
func (l leadTest) takeover(fault syscall.Signal) {
	wantNoWriter := l.pipe()
	first := l.lead(`trap '' TERM; (echo started >&2; exec sleep 600) >"$0/pipe" & wait`, "--lease", "3s")
	first.untilSaid("started")
	next := l.lead("echo next")
	_ = first.cmd.Process.Signal(fault)
	next.wantExit(0, "next")
	wantNoWriter()
	if fault == syscall.SIGSTOP {
		_ = first.cmd.Process.Signal(syscall.SIGCONT)
		first.wantExit(76)
	}
}

// cron fails where the guide's recipe runs a job twice in a period, or not at all after a machine has failed at it;
// where it takes the period from the end of its wait; or where psql would wait for a frozen node for ever.
func (l leadTest) cron() {
	installed.Program(l, "psql")
	guide, err := os.ReadFile("../../docs/guide/lead.md")
	if err != nil {
		l.Fatal(err)
	}
	script := regexp.MustCompile("(?s)```sh\n(#!/bin/sh\n.*?)```").FindSubmatch(guide)
	crontab := regexp.MustCompile(`(?m)^0 3 \* \* \* walle (.*)$`).FindSubmatch(guide)
	setup := regexp.MustCompile(`(?m)^(CREATE STREAM .*)$`).FindAllSubmatch(guide, -1)
	if script == nil || crontab == nil || setup == nil {
		l.Fatal("the guide has no recipe")
	}
	if !regexp.MustCompile(`(?m)^PGCONNECT_TIMEOUT=[1-9]`).Match(guide) {
		l.Error("the crontab sets no PGCONNECT_TIMEOUT")
	}
	for _, sql := range setup {
		l.exec(string(sql[1]))
	}
	for name, text := range map[string]string{
		"daily-report": string(script[1]),
		"date":         "#!/bin/sh\nif [ $WALLE_TERM ]; then echo tomorrow; else echo $DAY; fi",
		"make-report":  "#!/bin/sh\nif mkdir failed 2>/dev/null; then exit 1; fi\necho $1 >>reports",
	} {
		if err := os.WriteFile(filepath.Join(l.dir, name), []byte(text), 0o755); err != nil {
			l.Fatal(err)
		}
	}
	host, port, _ := net.SplitHostPort(l.address)
	var said transcript
	for _, day := range []string{"2030-01-01", "2030-01-02"} {
		var machines []*exec.Cmd
		for range 3 {
			cmd := exec.CommandContext(l.Context(), "sh", "-c", fmt.Sprintf(`exec "$0" %s`, crontab[1]), program(l.T))
			cmd.Dir, cmd.Stdout, cmd.Stderr = l.dir, &said, &said
			cmd.Env = append(os.Environ(), asProgram+"=1", "DAY="+day, "PATH="+l.dir+":"+os.Getenv("PATH"),
				"PGHOST="+host, "PGPORT="+port, "PGUSER=walle", "PGDATABASE=walle")
			if err := cmd.Start(); err != nil {
				l.Fatal(err)
			}
			machines = append(machines, cmd)
		}
		for _, cmd := range machines {
			_ = cmd.Wait() // the first run fails
		}
	}
	if reports, _ := os.ReadFile(filepath.Join(l.dir, "reports")); string(reports) != "2030-01-01\n2030-01-02\n" {
		l.Fatalf("reports were made for %q; the machines said:\n%s", reports, &said)
	}
}

func program(t *testing.T) string {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}
