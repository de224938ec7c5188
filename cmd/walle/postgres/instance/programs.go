// Package instance handles one machine's PostgreSQL: its programs, its data directory and its server process.
// It makes no decisions, and does not talk to WALLE.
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
	"strings"
	"time"
)

const oldestMajor = 15

// Programs is an installation of PostgreSQL.
type Programs struct {
	Dir   string
	Major int
}

// FindPrograms returns the installation in dir. Without one, it takes that in PATH, or else the newest one in the
// directories of Debian's and Red Hat's packages.
func FindPrograms(ctx context.Context, dir string) (p Programs, err error) {
	if dir == "" {
		if dir = defaultDir(); dir == "" {
			return p, errors.New("cannot find PostgreSQL's server: install it, or name its directory with --bin")
		}
	}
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

func defaultDir() string {
	if path, err := exec.LookPath("postgres"); err == nil {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			return filepath.Dir(path)
		}
	}
	for _, pattern := range []string{"/usr/lib/postgresql/??/bin/postgres", "/usr/pgsql-??/bin/postgres"} {
		if found, _ := filepath.Glob(pattern); len(found) > 0 {
			return filepath.Dir(slices.Max(found))
		}
	}
	return ""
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
		"PGREQUIRE PGCHANNELBINDING= PGTARGETSESSIONATTRS= PGAPPNAME=")
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(assignment, prefix) })
}

// run runs a program. The error includes what that has said.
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
