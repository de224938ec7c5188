package instance

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// fakeServer returns the id of a process that is called postgres, and works in a directory.
func fakeServer(t *testing.T, dir string) int {
	server := exec.Command("sh", "-c", "printf postgres >/proc/$$/comm; echo; read line")
	server.Dir = dir
	stdin, _ := server.StdinPipe()
	stdout, _ := server.StdoutPipe()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = stdin.Close(), server.Wait() })
	_, _ = stdout.Read(make([]byte, 1))
	return server.Process.Pid
}

// The lock files of a power failure must go, and those of a running server must stay.
func TestStaleLocks(t *testing.T) {
	in, shared := &Instance{Config: Config{Data: t.TempDir(), Port: 5}, private: t.TempDir()}, t.TempDir()
	paths := []string{in.path("postmaster.pid"), in.socket(5) + ".lock", filepath.Join(shared, ".s.PGSQL.5.lock")}
	lock := func(pid int) string { return fmt.Sprintf("%d\n%s\n1\n", pid, in.Data) }
	for name, c := range map[string]struct {
		text  string
		stays bool
	}{
		"its server runs":            {lock(fakeServer(t, in.Data)), true},
		"in single-user mode":        {lock(-fakeServer(t, in.Data)), true},
		"its backends may still run": {lock(1 << 30), true},
		"the supervisor has the id":  {lock(os.Getpid()), false},
		"another server has the id":  {lock(fakeServer(t, t.TempDir())), false},
		"empty":                      {"", false},
		"zeros":                      {"\x00\x00\x00", false},
	} {
		for _, path := range paths {
			if err := errors.Join(os.WriteFile(path, []byte(c.text), 0o600), os.Chtimes(path, time.Time{}, time.Unix(1, 0))); err != nil {
				t.Fatal(err)
			}
		}
		err := in.removeStaleLocks(fmt.Sprintf("@abstract, %q", shared))
		for _, path := range paths {
			if err != nil || exists(path) != c.stays {
				t.Errorf("%s: %s exists: %v; %v", name, path, exists(path), err)
			}
		}
	}
}
