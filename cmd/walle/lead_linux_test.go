package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLeadOnLinux_Slow covers descendants that leave the process group, and job control.
func TestLeadOnLinux_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	signal := func(s syscall.Signal) func(*process) { return func(p *process) { _ = p.cmd.Process.Signal(s) } }
	for name, test := range map[string]func(leadTest){
		"daemon_ended":     func(l leadTest) { l.daemon(signal(syscall.SIGTERM)) },
		"daemon_killed":    func(l leadTest) { l.daemon(signal(syscall.SIGKILL)) },
		"daemon_frozen":    func(l leadTest) { l.daemon(signal(syscall.SIGSTOP)) },
		"daemon_unguarded": func(l leadTest) { l.daemon(killGuard) },
		"orphans":          leadTest.orphans,
		"suspend":          leadTest.suspend,
		"interrupt":        leadTest.interrupt,
		"pipeline":         leadTest.pipeline,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(leadTest{t, n.sql, name, t.TempDir()})
		})
	}
}

// daemon fails where an orphan with its own session still runs when the successor starts.
func (l leadTest) daemon(end func(*process)) {
	wantNoWriter := l.pipe()
	first := l.lead(`(setsid sh -c 'trap "" TERM; echo started >&2; exec sleep 600 2>&-' >"$0/pipe" &); exec sleep 600`,
		"--lease", "3s")
	first.untilSaid("started")
	end(first)
	l.lead("echo next").wantExit(0, "next")
	wantNoWriter()
}

// orphans fails where an orphan is left to init, which a container may lack, or stays a zombie.
func (l leadTest) orphans() {
	l.lead(`orphan=$(sleep 600 >&- & echo $!); read _ _ _ parent _ </proc/$orphan/stat; kill $orphan
		while [ -e /proc/$orphan ]; do sleep 0.01; done; [ $parent = $PPID ]`).wantExit(0)
}

// suspend fails where Ctrl-Z does not bring the shell back, or fg does not give the command the terminal again.
func (l leadTest) suspend() {
	s := l.shell()
	const twice = " sh -c '. ./ask; . ./ask'"
	nested := "$LEAD ${LEAD/ " + l.stream + " / inner }"
	for _, line := range []string{"$LEAD" + twice, "$LEAD" + twice + " | cat", nested + twice} {
		s.press(line+"\n", "question")
		s.press("one\n", "answer: one")
		s.press("\x1a", "Stopped", "prompt>")
		s.press("fg\n", "./ask")
		s.press("two\n", "answer: two", "prompt>")
	}
	// This command is in the background, so the key reaches only the wrapper.
	s.press("$LEAD sh -c 'echo $$ >pid; echo run$((1))ning; exec sleep 600' </dev/null\n", "run1ning")
	s.press("\x1a", "Stopped", "prompt>")
	s.press("cat /proc/$(cat pid)/status; kill %%\n", "T (stopped)")
}

// interrupt fails where a script goes on after Ctrl-C, whichever group has the terminal, and also during the wait.
func (l leadTest) interrupt() {
	s := l.shell()
	interrupt := func() {
		if said := s.press("\x03", "prompt>"); strings.Contains(said, "step 2") {
			l.Fatalf("the script has gone on:\n%s", said)
		}
	}
	const steps = `bash -c '"$@"; echo step $((2))' - `
	for _, input := range []string{"", "</dev/null"} {
		s.press(steps+"$LEAD sh -c 'echo run$((1))ning; exec sleep 600' "+input+"\n", "run1ning")
		interrupt()
	}
	l.lead("echo started; exec sleep 600").untilSaid("started")
	s.press("PGAPPNAME=" + l.stream + " " + steps + "$LEAD true\n")
	l.untilConnected(s.process)
	interrupt()
}

// pipeline fails where the command, or a pager behind it, cannot read the terminal.
func (l leadTest) pipeline() {
	s := l.shell()
	for _, line := range []string{"echo | $LEAD sh ask\n", "$LEAD timeout 600 sh ask | cat\n"} {
		s.press(line, "question")
		s.press("yes\n", "answer: yes", "prompt>")
	}
	// The pager takes the terminal back from a command that has used it and still runs.
	s.press(`$LEAD sh -c 'sh ask; until [ -e paged ]; do sleep 0.01; done' | ` +
		`sh -c 'head -2; sh ask; touch paged'; echo status $PIPESTATUS` + "\n")
	s.press("one\ntwo\n", "answer: one", "answer: two", "status 0", "prompt>")
}

// interactiveShell is bash on a terminal of its own. It has $LEAD, and the script ask, which reads from the terminal.
type interactiveShell struct {
	*process
	keyboard *os.File
}

func (l leadTest) shell() interactiveShell {
	check := func(err error) {
		if err != nil {
			l.Fatal(err)
		}
	}
	check(os.WriteFile(filepath.Join(l.dir, "ask"), []byte("echo question; read a </dev/tty; echo answer: $a"), 0o644))
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	check(err)
	l.Cleanup(func() { keyboard.Close() })
	check(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	check(err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	check(err)
	defer tty.Close()

	// A test that runs in the background may have inherited ignored signals.
	cmd := exec.Command("env", "--default-signal", "bash", "--norc", "--noediting", "+o", "history", "-i")
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = l.dir, tty, tty, tty
	cmd.Env = append(os.Environ(), asProgram+"=1", "PS1=prompt>", "LC_ALL=C", "HISTFILE=",
		fmt.Sprintf("LEAD=%s lead --dsn walle@%s --create --lease 10m %s --", program(l.T), l.address, l.stream))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(cmd.Start())
	p := &process{t: l.T, cmd: cmd, out: new(transcript), done: make(chan struct{})}
	go io.Copy(p.out, keyboard)
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // it is killed
	}()
	l.Cleanup(p.kill)
	p.untilSaid("prompt>")
	return interactiveShell{p, keyboard}
}

// press types keys, waits until the screen shows texts, and returns what is new on it.
func (s interactiveShell) press(keys string, texts ...string) string {
	s.t.Helper()
	before := len(s.out.String())
	if _, err := s.keyboard.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
	for _, text := range texts {
		s.until("showed "+text, func() bool { return strings.Contains(s.out.String()[before:], text) })
	}
	return s.out.String()[before:]
}
