package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
)

const (
	servers = 3
	// patience limits the start of a system, and the end of a server.
	patience = 2 * time.Minute
)

// site owns the directory, the ports and the processes of one system.
type site struct {
	dir       string
	ports     *port.Block // one for each server's clients, and then one for its peers
	processes []*launch.Process
	cleanUps  []func() error // run in reverse order
}

// host starts a system in a new directory below parent. The caller closes s, also after an error.
func (s *site) host(ctx context.Context, parent string, sys system) (version string, err error) {
	if parent, err = filepath.Abs(parent); err != nil {
		return "", err
	}
	if s.dir, err = os.MkdirTemp(parent, "walle-rivals-"); err != nil {
		return "", err
	}
	s.onClose(func() error { return os.RemoveAll(s.dir) })
	if s.ports, err = port.Hold(2 * servers); err != nil {
		return "", err
	}
	s.onClose(s.ports.Close)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return sys.start(ctx, s)
}

// data returns the path of a server's data directory.
func (s *site) data(server int) string { return filepath.Join(s.dir, fmt.Sprint(server)) }

// serve starts the next server. close ends it with the signal stop.
func (s *site) serve(cmd *exec.Cmd, stop syscall.Signal) error {
	p, err := launch.Start(cmd, s.data(len(s.processes))+".log")
	if err != nil {
		return err
	}
	s.processes = append(s.processes, p)
	s.onClose(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_ = p.End(ctx, stop) // its exit code does not matter
		p.Kill()
		return nil
	})
	return nil
}

// await calls try until it succeeds, or the server has ended. Each call has a context of its own.
func await(ctx context.Context, server *launch.Process, try func(context.Context) error) error {
	return server.Await(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return try(ctx)
	})
}

func (s *site) onClose(f func() error) { s.cleanUps = append(s.cleanUps, f) }

func (s *site) close() (err error) {
	for _, f := range slices.Backward(s.cleanUps) {
		err = errors.Join(err, f())
	}
	return err
}

// firstLine runs a command, and returns the first line that it prints.
func firstLine(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return line, nil
}
