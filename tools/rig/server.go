package rig

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

// A Server is a process with a supervisor. The supervisor restarts the process whenever it has exited and no fault
// holds it down.
//
// Holds are counted, so that faults can overlap without knowing of each other. For example, if two faults kill the
// same node, the node restarts only when both have ended. A Server is safe for concurrent use.
type Server struct {
	Name string
	Host *Host
	Log  string // the file with its output
	// Excused, if set before Start, reports whether the process had a good reason to end with an exit code.
	Excused func(code int) bool

	command    func() *exec.Cmd
	supervisor sync.WaitGroup

	mu       sync.Mutex // guards what follows
	changed  sync.Cond
	process  *launch.Process // nil while it is down
	holds    int             // how many faults keep it down
	freezes  int             // how many of those faults keep it frozen
	signaled bool            // the process was told to end
	retired  bool
	unclean  error // the failure of the last process, even if it was told to end
}

// An Exit is one end of a server's process.
type Exit struct {
	Code int   // -1 after a signal
	Err  error // nil if a fault explains it
}

const (
	restartAfter = 300 * time.Millisecond // if nothing holds the server down
	panicCode    = 2                      // the exit code of a Go program that panics
)

// NewServer returns a server that ends with the site. After Start, the server calls the given function to get the
// command for each new process.
func (h *Host) NewServer(name string, command func() *exec.Cmd) *Server {
	s := &Server{Name: name, Host: h, Log: h.site.Path(name + ".log"), command: command}
	s.changed.L = &s.mu
	h.site.OnClose(func() error {
		s.Retire()
		return nil
	})
	return s
}

func (s *Server) String() string { return s.Name }

// Start starts the supervisor. It does not wait until the process serves.
func (s *Server) Start() {
	s.supervisor.Go(func() {
		for {
			p, err := s.launch()
			if err != nil {
				s.Host.site.OnExit(Exit{Code: -1, Err: err})
			}
			if p == nil {
				return
			}
			if held := s.ended(p.ExitCode()); !held {
				time.Sleep(restartAfter)
			}
		}
	})
}

// launch starts a process as soon as nothing holds the server down. It returns nil if the server is retired.
func (s *Server) launch() (*launch.Process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.holds > 0 && !s.retired {
		s.changed.Wait()
	}
	if s.retired {
		return nil, nil
	}
	cmd := s.command()
	// The error can be ignored: if the log cannot be opened, launch.Start fails too.
	if out, err := os.OpenFile(s.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err == nil {
		fmt.Fprintf(out, "rig: %s: %v\n", time.Now().Format(time.StampMilli), cmd)
		out.Close()
	}
	err := s.Host.within(func() (err error) {
		s.process, err = launch.Start(cmd, s.Log)
		return err
	})
	return s.process, err
}

// ended reports the end of the process to the site.
func (s *Server) ended(code int) (held bool) {
	excused := s.Excused != nil && s.Excused(code)
	failure := fmt.Errorf("%s has ended with exit code %d:\n%s", s, code, launch.Tail(s.Log))
	s.mu.Lock()
	defer s.mu.Unlock()
	exit := Exit{Code: code}
	if code == panicCode || (!s.signaled && !excused) {
		exit.Err = failure
	}
	s.Host.site.OnExit(exit)
	s.process, s.signaled, s.unclean = nil, false, nil
	if code > 0 && !excused {
		s.unclean = failure
	}
	s.changed.Broadcast()
	return s.holds > 0
}

// change calls f under the lock, and wakes the goroutines that wait for a change.
func (s *Server) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Broadcast()
}

func (s *Server) signalLocked(sig syscall.Signal) {
	if s.process != nil {
		_ = s.process.Signal(sig) // the process may have ended just now
	}
}

// Down sends a signal that ends the process, and holds the server down until the returned function is called.
func (s *Server) Down(sig syscall.Signal) (up func()) {
	s.change(func() {
		s.holds++
		s.signaled = s.process != nil
		s.signalLocked(sig)
	})
	return func() { s.change(func() { s.holds-- }) }
}

// AwaitEnd waits until the process of a server that is held down has exited. It returns an error unless the process
// exited cleanly, was ended by a signal, or is excused.
func (s *Server) AwaitEnd() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.process != nil {
		s.changed.Wait()
	}
	return s.unclean
}

// Kill is like Down with SIGKILL, but returns only when the process has ended.
func (s *Server) Kill() (up func()) {
	up = s.Down(syscall.SIGKILL)
	_ = s.AwaitEnd() // the site itself reports any failure that preceded the signal
	return up
}

// Crash is like Kill, but also kills all descendants of the process.
func (s *Server) Crash() (up func()) {
	defer s.Freeze()() // frozen, so that it cannot react to the end of its children
	family := s.Family()
	family[min(1, len(family)):].Signal(syscall.SIGKILL)
	return s.Kill()
}

// Stop is like Down with SIGTERM, but returns only when the process has ended. It fails unless the process has exited
// cleanly.
func (s *Server) Stop() (up func(), err error) {
	up = s.Down(syscall.SIGTERM)
	overdue := time.AfterFunc(Patience, func() { s.Kill()() })
	err = s.AwaitEnd()
	if !overdue.Stop() {
		err = fmt.Errorf("%s has ignored SIGTERM for %v", s, Patience)
	}
	return up, err
}

// Freeze stops the process with SIGSTOP until thaw is called. If the process is killed meanwhile, the server stays
// down until that call.
func (s *Server) Freeze() (thaw func()) {
	s.change(func() {
		s.holds++
		s.freezes++
		s.signalLocked(syscall.SIGSTOP)
	})
	for strings.ContainsAny(s.status("State"), "RSD") {
		time.Sleep(time.Millisecond)
	}
	return func() {
		s.change(func() {
			s.holds--
			s.freezes--
			if s.freezes == 0 {
				s.signalLocked(syscall.SIGCONT)
			}
		})
	}
}

// Retire ends the server for good.
func (s *Server) Retire() {
	s.Crash()
	s.change(func() { s.retired = true })
	s.supervisor.Wait()
}

// Await calls the function try until it succeeds. If it never does, Await adds the end of the server's log to the
// error.
func (s *Server) Await(ctx context.Context, try func(context.Context) error) error {
	if err := Retry(ctx, Patience, try); err != nil {
		return fmt.Errorf("%s: %w; the end of its log:\n%s", s, err, launch.Tail(s.Log))
	}
	return nil
}
