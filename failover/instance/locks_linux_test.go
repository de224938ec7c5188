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

// The lock files of a power failure must be released, and those of a running server must stay.
func TestStaleLocks(t *testing.T) {
	in, shared := &Instance{Config: Config{Data: t.TempDir(), Port: 5}, private: t.TempDir()}, t.TempDir()
	paths := []string{in.path("postmaster.pid"), in.socket(5) + ".lock", filepath.Join(shared, ".s.PGSQL.5.lock")}
	lock := func(pid int) string { return fmt.Sprintf("%d\n%s\n1\n", pid, in.Data) }
	own, released := fakeServer(t, in.Data), lock(noProcess)
	for name, c := range map[string]struct{ text, want string }{
		"its server runs":           {lock(own), lock(own)},
		"in single-user mode":       {lock(-own), lock(-own)},
		"its process is gone":       {lock(noProcess + 1), lock(noProcess + 1)},
		"the supervisor has the id": {lock(os.Getpid()), released},
		"another server has the id": {lock(fakeServer(t, t.TempDir())), released},
		"empty":                     {"", ""},
		"zeros":                     {"\x00\x00\x00", ""},
	} {
		for _, path := range paths {
			if err := errors.Join(os.WriteFile(path, []byte(c.text), 0o600), os.Chtimes(path, time.Time{}, time.Unix(1, 0))); err != nil {
				t.Fatal(err)
			}
		}
		err := in.releaseStaleLocks(fmt.Sprintf("@abstract, %q", shared))
		for _, path := range paths {
			if got, _ := os.ReadFile(path); err != nil || string(got) != c.want || exists(path) != (c.want != "") {
				t.Errorf("%s: %s has %q; %v", name, path, got, err)
			}
		}
	}
}
