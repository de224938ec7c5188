package installed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// release returns a directory with programs that print a version.
func release(t *testing.T, printed string, programs ...string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range programs {
		script := fmt.Sprintf("#!/bin/sh\necho '%s (PostgreSQL) %s'\n", name, printed)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// outcome records how a test was ended first.
type outcome struct{ how string }

func (o *outcome) Helper()                           {}
func (o *outcome) Skipf(format string, args ...any)  { o.end("skip: "+format, args) }
func (o *outcome) Fatalf(format string, args ...any) { o.end("fail: "+format, args) }

func (o *outcome) end(format string, args []any) {
	if o.how == "" {
		o.how = fmt.Sprintf(format, args...)
	}
}

// TestServer fails where WALLE would be compared with a server that may answer otherwise, or not with one that is
// installed behind such a server.
func TestServer(t *testing.T) {
	server := func(printed string) string { return release(t, printed, "initdb", "postgres") }
	old, known, newer, next := server("15.2"), server("15.18 (Debian 15.18-0+deb12u1)"), server("15.99"), server("18.1")
	libpq := release(t, "15.18", "initdb")
	for _, test := range []struct {
		require string
		dirs    []string
		want    string
		reason  string
	}{
		{dirs: []string{t.TempDir(), libpq, old, newer, next, known}, want: known},
		{reason: "none is installed"},
		{dirs: []string{next}, reason: "is 18.1, and this test is valid for 15.18 to 15."},
		{require: "1", dirs: []string{old, next, newer}, want: newer},
	} {
		t.Setenv(requireVariable, test.require)
		dir, err := serverIn(test.dirs, Reference())
		if dir != test.want || dir == "" && !(errors.Is(err, ErrNoServer) && strings.Contains(err.Error(), test.reason)) {
			t.Errorf("%+v: found %q: %v", test, dir, err)
		}
	}
}

// TestClient fails where a missing or unknown client fails a user's tests, or is skipped in CI.
func TestClient(t *testing.T) {
	for _, test := range []struct{ printed, require, want string }{
		{"18.4", "", ""},
		{"", "", "skip"},
		{"", "1", "fail"},
		{"14.9", "", "skip"},
		{"14.9", "1", "fail"},
		{"99beta1", "", "skip"},
		{"99beta1", "1", ""},
	} {
		dir := t.TempDir()
		if test.printed != "" {
			dir = release(t, test.printed, "psql")
		}
		t.Setenv("PATH", dir)
		t.Setenv(requireVariable, test.require)
		var o outcome
		Client(&o, "psql")
		if how, _, _ := strings.Cut(o.how, ":"); how != test.want {
			t.Errorf("%+v: %q", test, o.how)
		}
	}
}
