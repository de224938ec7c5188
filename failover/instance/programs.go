// Package instance handles one machine's PostgreSQL: its programs, its data directory and its server process. It
// makes no decisions, and does not talk to WALLE.
//
// To test it: go test ./failover/instance
package instance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const oldestMajor = 15

// Programs is an installation of PostgreSQL.
type Programs struct {
	Dir   string
	Major int
	named bool // the user has named this installation
}

// FindPrograms returns the installation in dir. If dir is empty, it takes the installation in PATH, or else the
// newest one in the directories of Debian's and Red Hat's packages. It prefers the major version of the data
// directory, if that exists.
func FindPrograms(ctx context.Context, dir, data string) (Programs, error) {
	if dir != "" {
		p, err := programsIn(ctx, dir)
		p.named = true
		return p, err
	}
	dirs := installations()
	if len(dirs) == 0 {
		return Programs{}, errors.New("cannot find PostgreSQL's server: install it, or name its directory with --bin")
	}
	version, _ := os.ReadFile(filepath.Join(data, "PG_VERSION"))
	major, _ := strconv.Atoi(strings.TrimSpace(string(version)))
	if p := (Programs{}).For(ctx, major); p.Dir != "" {
		return p, nil
	}
	return programsIn(ctx, dirs[0])
}

// For returns an installation of a major version. It returns p if there is none, or if the user has named p.
func (p Programs) For(ctx context.Context, major int) Programs {
	if p.named || major == 0 || major == p.Major {
		return p
	}
	for _, dir := range installations() {
		if other, err := programsIn(ctx, dir); err == nil && other.Major == major {
			return other
		}
	}
	return p
}

func programsIn(ctx context.Context, dir string) (p Programs, err error) {
	if p.Dir, err = filepath.Abs(dir); err != nil {
		return p, err
	}
	version, err := output(p.command(ctx, "postgres", "--version"))
	if err != nil {
		return p, err
	}
	if _, err := fmt.Sscanf(version, "postgres (PostgreSQL) %d", &p.Major); err != nil || p.Major < oldestMajor {
		return p, fmt.Errorf("%s has %s, but version %d or later is required", p.Dir, version, oldestMajor)
	}
	return p, nil
}

// installations returns the directories that have a server, the preferred one first.
func installations() (dirs []string) {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if path, err := exec.LookPath(filepath.Join(dir, "postgres")); err == nil && filepath.IsAbs(dir) {
			if path, err = filepath.EvalSymlinks(path); err == nil {
				dirs = append(dirs, filepath.Dir(path))
			}
		}
	}
	for _, pattern := range []string{"/usr/lib/postgresql/??/bin/postgres", "/usr/pgsql-??/bin/postgres"} {
		found, _ := filepath.Glob(pattern)
		for _, path := range slices.Backward(found) {
			dirs = append(dirs, filepath.Dir(path))
		}
	}
	return dirs
}

func (p Programs) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(p.Dir, name), args...)
	cmd.Dir, cmd.SysProcAttr, cmd.WaitDelay = "/", childAttributes(), 10*time.Second
	cmd.Env = slices.DeleteFunc(os.Environ(), isForWalle)
	return cmd
}

// isForWalle reports whether a variable configures this program, or its connection to the cluster.
func isForWalle(assignment string) bool {
	prefixes := strings.Fields("WALLE_ NOTIFY_SOCKET= PGHOST PGPORT= PGDATA PGUSER= PGPASS PGSERVICE PGOPTIONS= PGSSL " +
		"PGREQUIRE PGCHANNELBINDING= PGTARGETSESSIONATTRS= PGAPPNAME= PGMINPROTOCOLVERSION= PGMAXPROTOCOLVERSION=")
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(assignment, prefix) })
}

// run runs a program. The error includes the program's standard error.
func run(cmd *exec.Cmd, out io.Writer) error {
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = out, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, bytes.TrimSpace(said.Bytes()))
	}
	return nil
}

func output(cmd *exec.Cmd) (string, error) {
	var out strings.Builder
	err := run(cmd, &out)
	return strings.TrimSpace(out.String()), err
}
