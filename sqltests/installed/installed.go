// Package installed finds the programs of other projects that tests need: PostgreSQL, its clients, drivers and
// pools. It is the only place that knows where they are, and for which of their versions the tests are valid.
//
// The tests compare with recorded answers, so go test passes with any version of PostgreSQL, and without PostgreSQL. A
// test whose program is missing, or has a version that the test is not known to be valid for, is skipped with that
// reason; go test -v shows it.
//
// With REQUIRE_INSTALLED=1 in the environment, as in CI, no such test is skipped. The test fails if its program is
// missing, or has a version that cannot be valid. With a version that is only newer than the known ones, the test runs,
// which shows whether that version can be added.
//
// To test it: go test ./sqltests/installed
package installed

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const requireVariable = "REQUIRE_INSTALLED"

func required() bool { return os.Getenv(requireVariable) == "1" }

// A Test is a test or a benchmark.
type Test interface {
	Helper()
	Skipf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Need skips or fails the test if the given error is not nil. The error says what this machine lacks.
func Need(t Test, missing error) {
	t.Helper()
	switch {
	case missing == nil:
	case required():
		t.Fatalf("%v (a failure because of %s=1)", missing, requireVariable)
	default:
		t.Skipf("%v", missing)
	}
}

// Program returns the path of a program in PATH, or ends the test.
func Program(t Test, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	Need(t, err)
	return path
}

var printedSeries = regexp.MustCompile(`\d+\.\d+`)

// Series ends the test unless a command prints a version of the series, such as "4.3". It is for programs whose
// configuration, queries or output change from one series to the next.
func Series(t Test, series string, command ...string) {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		Need(t, fmt.Errorf("%s: %w %s", strings.Join(command, " "), err, out))
	}
	if found := printedSeries.FindString(string(out)); found != series && !required() {
		t.Skipf("%s prints %s, and this test is valid for %s", strings.Join(command, " "), found, series)
	}
}
