// Package exampletest runs instances of an example as child processes, so that its tests can kill them.
//
// To test it: go test ./examples/kv ./examples/pgx
package exampletest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
)

const (
	childVariable = "EXAMPLETEST_CHILD"
	timeout       = time.Minute
)

// Main is the body of TestMain. The test binary serves as the example's program too, which saves a build.
func Main(m *testing.M, main func()) {
	if os.Getenv(childVariable) != "" {
		main()
		return
	}
	m.Run()
}

// An Instance is a process of the example, with an address and a directory that outlast restarts.
type Instance struct {
	*launch.Process
	Addr, Dir string

	t     testing.TB
	flags []string
	log   string
}

// Start starts an instance, which ends with the test. It does not wait until the instance serves.
func Start(t testing.TB, flags ...string) *Instance {
	t.Helper()
	ports, err := port.Hold(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ports.Close() })
	dir := t.TempDir()
	i := &Instance{Addr: ports.Addr(0), Dir: filepath.Join(dir, "data"), t: t, log: filepath.Join(dir, "log")}
	i.flags = append([]string{"-listen", i.Addr, "-dir", i.Dir}, flags...)
	i.Restart()
	t.Cleanup(func() { i.Kill() })
	return i
}

// StartClient is Start for an example that has no address and no directory.
func StartClient(t testing.TB, flags ...string) *Instance {
	t.Helper()
	i := &Instance{t: t, flags: flags, log: filepath.Join(t.TempDir(), "log")}
	i.Restart()
	t.Cleanup(func() { i.Kill() })
	return i
}

// Output returns what all processes of the instance have printed.
func (i *Instance) Output() string {
	i.t.Helper()
	text, err := os.ReadFile(i.log)
	if err != nil {
		i.t.Fatal(err)
	}
	return string(text)
}

// Restart starts an instance that has ended.
func (i *Instance) Restart() {
	i.t.Helper()
	cmd := exec.Command(os.Args[0], i.flags...)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	var err error
	if i.Process, err = launch.Start(cmd, i.log); err != nil {
		i.t.Fatal(err)
	}
}

// Do sends a request and follows redirects. It repeats the request while the service is unavailable, so a write
// must be idempotent.
func (i *Instance) Do(method, path, body string) (status int, answer string) {
	i.t.Helper()
	ctx, cancel := context.WithTimeout(i.t.Context(), timeout)
	defer cancel()
	err := i.Await(ctx, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, method, "http://"+i.Addr+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		raw, err := io.ReadAll(resp.Body)
		status, answer = resp.StatusCode, strings.TrimSpace(string(raw))
		if status >= http.StatusInternalServerError {
			err = fmt.Errorf("%s: %s", resp.Status, answer)
		}
		return err
	})
	if err != nil {
		i.t.Fatalf("%s %s: %v", method, path, err)
	}
	return status, answer
}

// AwaitTrim calls the function write until a trim has removed the entry that was next to be appended at the time of
// the call. A replica that is down then needs a snapshot to catch up.
func AwaitTrim(t testing.TB, url, stream string, write func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	bounds := func() (first, last int64) {
		query := "SELECT coalesce(min(entry_id), 0), coalesce(max(entry_id), 0) FROM " + stream
		if err := conn.QueryRow(ctx, query).Scan(&first, &last); err != nil {
			t.Fatal(err)
		}
		return first, last
	}
	for first, last := bounds(); first <= last+1; first, _ = bounds() {
		write()
	}
}
