package instance

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// The supervisor must not give up because one of PostgreSQL's programs was killed.
func TestRefuse(t *testing.T) {
	for script, want := range map[string]bool{"exit 1": true, "kill -9 $$": false} {
		err := new(Instance).Refuse(run(exec.Command("sh", "-c", script), nil))
		if _, got := errors.AsType[Refusal](err); got != want || err == nil {
			t.Errorf("%s: got %#v", script, err)
		}
	}
}

// The guard must abort the server when the time is up, although the frozen supervisor keeps its input open (P2).
func TestGuard(t *testing.T) {
	server := exec.Command("sh", "-c", "trap 'exit 7' QUIT; echo; read line")
	stdin, _ := server.StdinPipe()
	stdout, _ := server.StdoutPipe()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGQUIT) // a shell cannot trap a signal that its parent ignores
	defer signal.Reset(syscall.SIGQUIT)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = stdout.Read(make([]byte, 1))
	synctest.Test(t, func(t *testing.T) {
		input, leases := io.Pipe()
		defer leases.Close()
		go Guard(server.Process.Pid, input, io.Discard)
		if err := (&guard{input: leases}).extend(time.Second); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		_ = stdin.Close()
		if err := server.Wait(); server.ProcessState.ExitCode() != 7 {
			t.Errorf("the server has ended with %v", err)
		}
	})
}

func writeFile(t *testing.T, path, text string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
		t.Fatal(err)
	}
}

// A directory that is replaced must keep its files (P10).
func TestMoveAside(t *testing.T) {
	in := &Instance{Config: Config{Data: filepath.Join(t.TempDir(), "data")}, private: t.TempDir()}
	writeFile(t, in.path("base/1"), "rows")
	aside, err := in.MoveAside()
	if rows, _ := os.ReadFile(filepath.Join(aside, "base/1")); err != nil || string(rows) != "rows" || !in.Empty() {
		t.Errorf("%s has %q: %v", aside, rows, err)
	}
}

// Installing another version of PostgreSQL must not keep a database from starting, and --bin must be obeyed.
func TestFindPrograms(t *testing.T) {
	older, newer, data := t.TempDir(), t.TempDir(), t.TempDir()
	writeFile(t, older+"/postgres", "#!/bin/sh\necho 'postgres (PostgreSQL) 97.1'")
	writeFile(t, newer+"/postgres", "#!/bin/sh\necho 'postgres (PostgreSQL) 98.1'")
	writeFile(t, data+"/PG_VERSION", "97\n")
	t.Setenv("PATH", newer+":"+older)
	for _, c := range []struct {
		bin, data    string
		stream, want int
	}{{"", data, 0, 97}, {"", "missing", 0, 98}, {"", "missing", 97, 97}, {newer, data, 97, 98}} {
		p, err := FindPrograms(t.Context(), c.bin, c.data)
		if got := p.For(t.Context(), c.stream).Major; got != c.want || err != nil {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}
