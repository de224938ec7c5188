package main

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

const servers = 3

// newHosts returns a host for each server of a system.
func newHosts(s *rig.Site) (hosts [servers]*rig.Host, err error) {
	for i := 0; i < servers && err == nil; i++ {
		hosts[i], err = s.NewHost()
	}
	return hosts, err
}

// serve runs a server until the site is closed.
func serve(h *rig.Host, name, program string, args ...string) {
	h.NewServer(name, func() *exec.Cmd { return exec.Command(program, args...) }).Start()
}

// versionWhenReady waits until a system is ready, and returns the first line that a command prints.
func versionWhenReady(ctx context.Context, ready func(context.Context) error, program, flag string) (string, error) {
	err := rig.Retry(ctx, rig.Patience, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return ready(ctx)
	})
	out, failed := exec.Command(program, flag).Output()
	line, _, _ := strings.Cut(string(out), "\n")
	return line, errors.Join(err, failed)
}
