// Package longtest tells tests how much time they may take. By default, go test runs only a sample of each large test
// campaign, such as its first seeds. With LONG_TESTS=1 in the environment, campaigns run in full.
//
// The package has no tests of its own. To run the full campaigns: make long
package longtest

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// Wanted reports whether campaigns run in full. The flag -short overrides the environment.
func Wanted() bool { return os.Getenv("LONG_TESTS") != "" && !testing.Short() }

// Or returns its second argument if campaigns run in full, and its first argument otherwise.
func Or[T any](sample, full T) T {
	if Wanted() {
		return full
	}
	return sample
}

// Only skips the test unless campaigns run in full. It is for tests that repeat other tests in a different setting.
func Only(t testing.TB) {
	t.Helper()
	if !Wanted() {
		t.Skip("runs with LONG_TESTS=1")
	}
}

// Slow skips a test unless it is asked for, by -run or with SLOW_TESTS=1 or LONG_TESTS=1. It is the first call of every
// test whose name ends in _Slow.
func Slow(t testing.TB) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" && os.Getenv("SLOW_TESTS") == "" && !Wanted() {
		t.Skip("runs with -run, or with SLOW_TESTS=1")
	}
}

// MostlyWaiting doubles the default of -parallel. It is for the TestMain of a package whose parallel tests spend most
// of their time waiting for leases, timeouts or other processes, and must be called before the flags are parsed.
func MostlyWaiting() {
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
}
