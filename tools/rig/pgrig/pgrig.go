// Package pgrig runs PostgreSQL's programs and walle postgres for tests and tools. They refuse to run as root, so root
// runs them as the user nobody.
//
// It has no tests of its own. To run tests that use it: go test -run . ./failover/physical ./cmd/walle/postgres
package pgrig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/walle-log/walle/sqltests/installed"
)

// Password is the password of the superuser postgres.
const Password = "only-for-tests"

// Rig is a directory that belongs to the user of the servers.
type Rig struct {
	Dir   string
	Bin   string // has PostgreSQL's programs
	Walle string // the path of a copy of walle that this user can run
	owner *syscall.Credential
}

// New creates the directory dir, or takes over an existing one. All users must have access to its parent directories.
// The rig uses the first PostgreSQL in PATH, or else Debian's, if that has one of the valid versions.
func New(dir string, valid installed.Versions) (_ *Rig, err error) {
	r := &Rig{Dir: dir}
	if r.Bin, err = installed.Server(valid); err != nil {
		return nil, err
	}
	if os.Geteuid() == 0 {
		nobody, err := user.Lookup("nobody")
		if err != nil {
			return nil, err
		}
		r.owner = new(syscall.Credential)
		if _, err := fmt.Sscan(nobody.Uid+" "+nobody.Gid, &r.owner.Uid, &r.owner.Gid); err != nil {
			return nil, err
		}
	}
	return r, errors.Join(os.MkdirAll(dir, 0o700), r.give(dir))
}

// Open is like New, for a rig that also runs "walle postgres".
func Open(dir, walle string) (*Rig, error) {
	r, err := New(dir, installed.Supported())
	if err != nil {
		return nil, err
	}
	r.Walle = r.Path("walle-postgres")
	program, err := os.ReadFile(walle)
	if err != nil {
		return nil, err
	}
	return r, errors.Join(r.WriteFile(r.Walle, program), r.WriteFile(r.Path("password"), []byte(Password)))
}

func (r *Rig) give(path string) error {
	if r.owner == nil {
		return nil
	}
	return os.Chown(path, int(r.owner.Uid), int(r.owner.Gid))
}

// Path returns the path of a file in the directory.
func (r *Rig) Path(name string) string { return filepath.Join(r.Dir, name) }

// WriteFile writes a file that belongs to the user of the servers.
func (r *Rig) WriteFile(path string, data []byte) error {
	return errors.Join(os.WriteFile(path, data, 0o700), r.give(path))
}

// Command returns a command that runs as the servers' user. Unless its path is absolute, the program is one of
// PostgreSQL's.
func (r *Rig) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if !filepath.IsAbs(program) {
		program = filepath.Join(r.Bin, program)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.SysProcAttr = r.Dir, &syscall.SysProcAttr{Credential: r.owner}
	cmd.Env = []string{"LC_ALL=C", "HOME=" + r.Dir, "PATH=" + r.Bin + ":/usr/bin:/bin", "GORACE=" + os.Getenv("GORACE")}
	return cmd
}

// Run runs the result of Command, and returns what it has printed.
func (r *Rig) Run(ctx context.Context, program string, args ...string) (string, error) {
	out, err := r.Command(ctx, program, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", filepath.Base(program), err, out)
	}
	return string(out), err
}

// Supervisor returns the arguments of walle for a server whose data directory is Path(name).
func (r *Rig) Supervisor(dsn, stream, name, addr string, flags ...string) []string {
	host, port, _ := net.SplitHostPort(addr)
	return append([]string{"postgres", stream, "--dsn", dsn, "--name", name, "--data", r.Path(name), "--port", port,
		"--superuser", "postgres", "--password-file", r.Path("password"),
		"-c", "listen_addresses=" + host, "-c", "unix_socket_directories=",
		"-c", "dynamic_shared_memory_type=mmap", // so that a killed server leaves nothing outside its directory
	}, flags...)
}

// URL returns the connection string of one server, or of the primary among several.
func URL(addrs ...string) string {
	url := "postgres://postgres:" + Password + "@" + strings.Join(addrs, ",") + "/postgres?sslmode=disable&connect_timeout=5"
	if len(addrs) > 1 {
		url += "&target_session_attrs=read-write"
	}
	return url
}

// Family is a process and its descendants, parents first.
type Family []int

// FamilyOf returns the family of a process. It needs Linux to find descendants.
func FamilyOf(pid int) Family {
	family := Family{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				family = append(family, FamilyOf(child)...)
			}
		}
	}
	return family
}

// Server returns the processes of the family that belong to PostgreSQL, beginning with the postmaster.
func (f Family) Server() (server Family) {
	for _, pid := range f {
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(name) == "postgres\n" {
			server = append(server, pid)
		}
	}
	return server
}

// Signal signals the members that still exist.
func (f Family) Signal(sig syscall.Signal) {
	for _, pid := range f {
		_ = syscall.Kill(pid, sig)
	}
}
