package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// PID returns the id of the server's process, or 0.
func (s *Server) PID() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return 0
	}
	return s.process.PID()
}

// Family returns the server's process and its descendants.
func (s *Server) Family() pgrig.Family {
	if pid := s.PID(); pid != 0 {
		return pgrig.FamilyOf(pid)
	}
	return nil
}

// status returns the first word of a field of /proc/PID/status, or "" without a process or without Linux.
func (s *Server) status(field string) (value string) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.PID()))
	_, rest, _ := strings.Cut(string(text), field+":")
	fmt.Sscan(rest, &value)
	return value
}

// PeakMemory returns the most bytes that the process has had resident. It needs Linux.
func (s *Server) PeakMemory() int64 {
	kiB, _ := strconv.ParseInt(s.status("VmHWM"), 10, 64)
	return kiB << 10
}

// CanDelaySyncs reports whether this machine has what DelaySyncs needs.
func CanDelaySyncs() bool {
	_, err := exec.LookPath("strace")
	return err == nil && os.Geteuid() == 0
}

// DelaySyncs makes each sync of the server's current process take longer, until lift is called. A process that is
// killed meanwhile may not exit until lift is called.
func (s *Server) DelaySyncs(ctx context.Context, delay time.Duration) (lift func(), err error) {
	pid := s.PID()
	if pid == 0 {
		return func() {}, nil
	}
	tracer, err := launch.Start(exec.Command("strace", "-f", "-q", "-o", os.DevNull, "-e", "trace=fdatasync,fsync",
		"-e", fmt.Sprintf("inject=fdatasync,fsync:delay_enter=%dms", delay.Milliseconds()), "-p", strconv.Itoa(pid),
	), s.Log)
	if err != nil {
		return func() {}, err
	}
	return tracer.Kill, s.Await(ctx, func(context.Context) error {
		if s.status("TracerPid") == "0" && s.PID() == pid {
			return errors.New("strace has not attached")
		}
		return nil
	})
}
