package lead

import (
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal makes two process groups behave as one job of the user's shell. One is the command's group. The other is the
// group of the wrapper (walle lead itself), which also contains the rest of the pipeline and the calling script. Only
// one group can be in the foreground, so:
//
//   - A group that uses the terminal from the background is stopped by the kernel. If the other group is in the
//     foreground, the two change places.
//   - Ctrl-Z and Ctrl-C reach only the foreground. If they stop or end the command, they are repeated for the other group.
//
// A suspended wrapper does not renew the lease, so the guard process kills the command unless the job is resumed within
// the lease.
type terminal struct {
	fd      int // the descriptor of the controlling terminal; -1 if there is none
	own     int // the wrapper's process group
	family  *family
	signals chan os.Signal // signals that are passed to handle

	lent       bool        // the command belongs in the foreground whenever the job is there
	modes      *term.State // the terminal's modes before the command started, if it started in the foreground
	suspending bool        // the command was told to stop, and has not been continued
	polled     time.Time

	interrupted bool // SIGINT has ended the command, or the wait for the claim
	typed       bool // the SIGINT came from the terminal, and has reached only the command's group
}

func openTerminal() *terminal {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		fd = -1
	}
	return &terminal{fd: fd, own: syscall.Getpgrp(), signals: make(chan os.Signal, 16)}
}

// foreground returns the process group that has the terminal, or -1.
func (t *terminal) foreground() int { return foregroundOf(t.fd) }

func foregroundOf(fd int) int {
	group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

// attach begins job control, and reports whether the command should start in the foreground. In a pipeline, the
// command moves to the foreground only when it uses the terminal, since a pager may need the terminal more.
func (t *terminal) attach(f *family) (foreground bool) {
	t.family = f
	if t.fd < 0 {
		signal.Ignore(syscall.SIGTSTP)
		return false
	}
	signal.Notify(t.signals, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGCONT, syscall.SIGWINCH)
	t.lent = foregroundOf(syscall.Stdin) == t.own && !isPipe(os.Stdout) && !isPipe(os.Stderr)
	if t.lent {
		t.modes, _ = term.GetState(t.fd) // if this fails, the modes are not restored
	}
	return t.lent
}

func isPipe(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// handle acts on a signal to the wrapper.
func (t *terminal) handle(s syscall.Signal) {
	switch {
	case s == syscall.SIGWINCH:
		t.family.signalGroup(s)
	case s == syscall.SIGCONT:
		if t.suspending {
			t.resumeCommand()
		}
	case s != syscall.SIGTSTP && t.jobIsInForeground(): // a neighbour, such as a pager, needs the terminal
		t.lent = false
		t.setForeground(t.own)
		_ = syscall.Kill(-t.own, syscall.SIGCONT)
	default:
		t.suspending = true
		t.family.signalGroup(syscall.SIGTSTP)
	}
}

func (t *terminal) jobIsInForeground() bool {
	group := t.foreground()
	return group == t.own || group == t.family.group
}

// commandStopped acts on a signal that has stopped the command. The parameter left is the time until a stopped command
// is killed.
func (t *terminal) commandStopped(s syscall.Signal, left time.Duration) {
	needsTerminal := s == syscall.SIGTTIN || s == syscall.SIGTTOU
	session, _ := unix.Getsid(0)
	switch {
	case needsTerminal && !t.suspending && t.jobIsInForeground():
		t.lent = true
		t.resumeCommand()
	case !needsTerminal && !t.suspending && t.foreground() != t.family.group:
		// The signal has not come from the terminal.
	case session != t.own:
		t.suspendJob(left)
	case !needsTerminal || t.jobIsInForeground(): // no shell could resume the job, as under ssh -t
		t.resumeCommand()
	}
}

// poll looks for a process that is waiting for the terminal although the command itself has not stopped. This happens
// under timeout(1), which ignores SIGTTIN.
func (t *terminal) poll() {
	if t.suspending || time.Since(t.polled) < time.Second || t.foreground() != t.own {
		return
	}
	t.polled = time.Now()
	waits := func(p process) bool { return p.stopped && p.group == t.family.group && p.pid != p.group }
	if slices.ContainsFunc(descendants(t.family.ancestor, nil), waits) {
		t.lent = true
		t.resumeCommand()
	}
}

func (t *terminal) resumeCommand() {
	t.suspending = false
	if t.lent && t.foreground() == t.own {
		t.setForeground(t.family.group)
	}
	t.family.signalGroup(syscall.SIGCONT)
}

// suspendJob stops the wrapper's group, so that the shell takes the terminal back.
func (t *terminal) suspendJob(left time.Duration) {
	t.suspending = true
	if t.foreground() == t.family.group {
		t.setForeground(t.own) // the parent may be another walle lead, which knows only this group
	}
	t.ignoring(syscall.SIGTTOU, func() {
		fmt.Fprintf(os.Stderr, "\nwalle: the command is suspended, and loses the claim within %v\n", left.Round(time.Second))
	})
	t.ignoring(syscall.SIGTSTP, func() { _ = syscall.Kill(-t.own, syscall.SIGTSTP) })
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP) // Go cannot restore the default action of SIGTSTP
}

func (t *terminal) setForeground(group int) {
	t.ignoring(syscall.SIGTTOU, func() {
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) // the terminal may have been hung up
	})
}

func (t *terminal) ignoring(s syscall.Signal, do func()) {
	signal.Ignore(s)
	defer signal.Notify(t.signals, s)
	do()
}

// commandKilled notes a signal that has ended the command. As a shell does, it restores the terminal's modes.
func (t *terminal) commandKilled(s syscall.Signal, forwarded bool) {
	hadTerminal := t.foreground() == t.family.group
	if hadTerminal && t.modes != nil {
		t.ignoring(syscall.SIGTTOU, func() { _ = term.Restore(t.fd, t.modes) })
	}
	if s == syscall.SIGINT {
		t.interrupted, t.typed = hadTerminal || forwarded, !forwarded
	}
}

// reclaim ends job control, once the family is gone.
func (t *terminal) reclaim() {
	if t.family == nil {
		return
	}
	// A command that failed to start has also taken the terminal, under a group id that is not known.
	if t.foreground() == t.family.group || t.lent && t.family.group == 0 {
		t.setForeground(t.own)
	}
	if t.foreground() == t.own {
		_ = syscall.Kill(-t.own, syscall.SIGCONT) // a pager may have asked for the terminal a moment ago
	}
	signal.Ignore(syscall.SIGTTOU)
}

// close closes the terminal. After Ctrl-C it does not return, but kills the process with SIGINT. A shell aborts its
// script only if it has received SIGINT itself and its child has died of that signal. To the shell, any exit code
// means that the child has handled the signal.
func (t *terminal) close() {
	if t.interrupted && t.foreground() == t.own && os.Getpid() != 1 { // process 1 cannot die of its own signal
		target := os.Getpid()
		if t.typed {
			target = -t.own
		}
		signal.Reset(syscall.SIGINT)
		_ = syscall.Kill(target, syscall.SIGINT)
		time.Sleep(time.Second) // another thread may get the signal
	}
	_ = syscall.Close(t.fd)
}
