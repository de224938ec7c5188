// Package launch runs servers as child processes, for tests, tools and walle bench. A Process is any server whose
// output goes to a file. A Cluster is a set of walle nodes on loopback, which can be killed and started again.
//
// To test it: go test ./internal/launch
package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Process is a running or ended child process. It is safe for concurrent use.
type Process struct {
	cmd  *exec.Cmd
	log  string
	done chan struct{} // closed when the process has ended
	err  error         // how it ended; valid after done
}

// Start runs cmd with its output appended to the file log. On Linux the process ends when this one does.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close() // the child has its own descriptor
	cmd.Stdout, cmd.Stderr = out, out
	leash(cmd)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	p := &Process{cmd: cmd, log: log, done: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// PID returns the process's id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits until the process has ended. It returns nil for exit code 0, and otherwise an *exec.ExitError.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// ExitCode waits until the process has ended, and returns its exit code, or -1 if a signal has ended it.
func (p *Process) ExitCode() int {
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// Signal sends a signal, unless the process has ended.
func (p *Process) Signal(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Freeze stops the process until it gets SIGCONT. On Linux it returns when the process has stopped: on a busy machine,
// its threads go on serving requests for some milliseconds after the signal.
func (p *Process) Freeze() error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	awaitStopped(p.PID())
	return nil
}

// Kill ends the process like a crash, and returns when it is gone.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.done
}

// End sends a signal and waits until the process is gone. It returns an error unless the exit code is 0.
func (p *Process) End(ctx context.Context, sig syscall.Signal) error {
	if err := p.Signal(sig); err != nil {
		return err
	}
	select {
	case <-p.done:
		return p.failure(p.err)
	case <-ctx.Done():
		return p.failure(fmt.Errorf("it did not end on %v: %w", sig, context.Cause(ctx)))
	}
}

// Await calls try until it returns nil. It fails when ctx or the process ends.
func (p *Process) Await(ctx context.Context, try func(context.Context) error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.done:
			return p.failure(fmt.Errorf("it has ended (%v)", p.cmd.ProcessState))
		case <-ctx.Done():
			return p.failure(fmt.Errorf("it is not ready (%w): %w", context.Cause(ctx), err))
		case <-tick.C:
		}
	}
}

// failure adds the end of the log to err, unless that is nil.
func (p *Process) failure(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w; the end of %s:\n%s", p.cmd.Path, err, p.log, Tail(p.log))
}

// Tail returns the end of a log file.
func Tail(log string) string {
	const maxBytes = 4000
	text, err := os.ReadFile(log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-maxBytes):])
}
