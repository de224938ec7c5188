//go:build unix

package clienttest

import (
	"errors"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/walle-log/walle/internal/launch"
)

// group is a command's process together with its descendants. Signals go to all of them, because the command may be a
// script or "go run", which only starts the service.
type group struct {
	first *launch.Process
	done  chan struct{} // closed when the first process has ended, and the others were killed
}

// startGroup runs cmd in a process group of its own, with its output appended to the file log.
func startGroup(cmd *exec.Cmd, log string) (*group, error) {
	var attr syscall.SysProcAttr
	if cmd.SysProcAttr != nil {
		attr = *cmd.SysProcAttr
	}
	attr.Setpgid, attr.Pgid = !attr.Setsid, 0 // a new session is a new group
	cmd.SysProcAttr = &attr
	first, err := launch.Start(cmd, log)
	if err != nil {
		return nil, err
	}
	g := &group{first: first, done: make(chan struct{})}

	// A test that times out or is interrupted runs no cleanup. So a shell kills the group when its input ends, which
	// also happens if this process dies. The shell has a group of its own, where Ctrl-C does not reach it.
	guard := exec.Command("/bin/sh", "-c", `read -r line; kill -s KILL -- "-$0"`, strconv.Itoa(first.PID()))
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		return nil, errors.Join(err, g.signal(syscall.SIGKILL))
	}
	go func() {
		defer close(g.done)
		<-first.Done()
		input.Close()
		_ = guard.Wait() // it fails if no process was left
	}()
	return g, nil
}

// running reports whether the first process has not ended. A nil group does not run.
func (g *group) running() bool {
	if g == nil {
		return false
	}
	select {
	case <-g.first.Done():
		return false
	default:
		return true
	}
}

// signal sends a signal to all processes, unless the group has ended.
func (g *group) signal(sig syscall.Signal) error {
	if !g.running() { // its id may belong to another process by now
		return nil
	}
	if err := syscall.Kill(-g.first.PID(), sig); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

func (g *group) freeze() error {
	if !g.running() {
		return errors.New("the instance does not run")
	}
	return errors.Join(g.signal(syscall.SIGSTOP), g.first.Freeze()) // Freeze waits until the signal has taken effect
}

func (g *group) kill() error {
	if err := g.signal(syscall.SIGKILL); err != nil || g == nil {
		return err
	}
	<-g.done
	return nil
}
