package installed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Client returns the path of one of PostgreSQL's clients, such as psql, or ends the test. It uses the first such
// program in PATH, as "walle sql" does.
func Client(t Test, name string) string {
	t.Helper()
	path := Program(t, name)
	Need(t, Supported().check(path))
	return path
}

// ErrNoServer says that this machine has no PostgreSQL that a test can start.
var ErrNoServer = errors.New("no suitable PostgreSQL server")

// Server returns the directory with the programs of a server that has one of the versions. It looks through PATH,
// and then where Debian installs its servers.
func Server(valid Versions) (dir string, err error) {
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is well-formed
	slices.Reverse(debian)                                  // the newest first
	return serverIn(append(filepath.SplitList(os.Getenv("PATH")), debian...), valid)
}

func serverIn(dirs []string, valid Versions) (string, error) {
	var unsuitable []error
	for _, dir := range dirs {
		path, err := exec.LookPath(filepath.Join(dir, "initdb"))
		if err != nil {
			continue
		}
		// Follow the link, because the server's other programs may have no links in PATH.
		if path, err = filepath.EvalSymlinks(path); err != nil {
			continue
		}
		// Packages of libpq may have an initdb without a server.
		if err = valid.check(filepath.Join(filepath.Dir(path), "postgres")); err == nil {
			return filepath.Dir(path), nil
		}
		unsuitable = append(unsuitable, err)
	}
	if len(unsuitable) == 0 {
		return "", fmt.Errorf("%w: none is installed, and this test is valid for %v", ErrNoServer, valid)
	}
	return "", fmt.Errorf("%w: %w", ErrNoServer, errors.Join(unsuitable...))
}
