package lead

import (
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// family is the user's command and all that it has started: its process group, and on Linux also the strays, which are
// the processes that have left the group. A stray cannot escape further: when its parent exits, the process in the
// field ancestor adopts it.
type family struct {
	group    int   // the command's process id; 0 until it has started
	ancestor int   // the guard process; after its death the wrapper, which is walle lead itself
	spared   []int // descendants of the ancestor that are older than the command, such as the logger in 2> >(logger)

	kill   func(pid int, s syscall.Signal) error
	stderr io.Writer
	warned bool // the warning that a process cannot be signalled has been printed
}

// process is a descendant.
type process struct {
	pid, group int
	stopped    bool
}

func newFamily(ancestor int) *family {
	return &family{ancestor: ancestor, kill: syscall.Kill, stderr: os.Stderr}
}

func (f *family) signal(s syscall.Signal) {
	f.signalGroup(s)
	f.signalStrays(s)
}

func (f *family) signalGroup(s syscall.Signal) {
	if f.group != 0 {
		f.send(-f.group, s)
	}
}

func (f *family) signalStrays(s syscall.Signal) {
	for _, p := range descendants(f.ancestor, f.spared) {
		if p.group != f.group {
			f.send(p.pid, s)
		}
	}
}

// send sends a signal to target, which is a process id or a negated group id.
func (f *family) send(target int, s syscall.Signal) {
	if f.kill(target, s) != syscall.EPERM || f.warned { // any other error means that the target is gone
		return
	}
	f.warned = true
	what := fmt.Sprint("process ", target)
	if target < 0 {
		what = fmt.Sprint("process group ", -target)
	}
	fmt.Fprintf(f.stderr, "walle: cannot signal %s, which may keep running beside its successor: %v. "+
		"Run walle lead as the same user as the command.\n", what, syscall.EPERM)
}

func (f *family) groupIsEmpty() bool { return f.kill(-f.group, 0) == syscall.ESRCH }

// destroy sends SIGKILL repeatedly until the ancestor has no children. Once is not enough, because a stray may fork
// and exit while the processes are being listed. destroy eventually gives up on processes that cannot be killed.
func (f *family) destroy(childless <-chan struct{}) {
	const rounds, pause = 100, 10 * time.Millisecond
	f.signalGroup(syscall.SIGKILL)
	for range rounds {
		f.signalStrays(syscall.SIGKILL)
		select {
		case <-childless:
			return
		case <-time.After(pause):
		}
	}
}

// reap waits for all children of this process, including adopted ones, and closes the channel when none is left. It
// calls the function changed when the watched child ends, stops or continues.
func reap(watched int, changed func(syscall.WaitStatus)) (childless <-chan struct{}) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			var status syscall.WaitStatus
			pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED|syscall.WCONTINUED, nil)
			if err != nil && err != syscall.EINTR {
				return
			}
			if pid == watched {
				changed(status)
				if hasEnded(status) {
					watched = 0 // the id may be reused
				}
			}
		}
	}()
	return done
}

func hasEnded(status syscall.WaitStatus) bool { return status.Exited() || status.Signaled() }

// stopSignal returns the signal that has stopped a process, or 0. On macOS, WaitStatus.Stopped is false after SIGSTOP
// and true after SIGCONT.
func stopSignal(status syscall.WaitStatus) syscall.Signal {
	if s := syscall.Signal(status >> 8 & 0xff); status&0xff == 0x7f && s != syscall.SIGCONT {
		return s
	}
	return 0
}
