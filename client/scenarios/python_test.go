package scenarios

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// newestPython is like packages, with the newest Python and psycopg, the web frameworks, and the adapter for asyncio.
func newestPython(t *testing.T) string { return filepath.Join(packages(t), "newest") }

// TestPython_Slow runs client/python/tests on the installed package, with the oldest psycopg and with the newest.
func TestPython_Slow(t *testing.T) {
	longtest.Slow(t)
	oldest, newest := packages(t), newestPython(t)
	t.Parallel()
	core := []string{"test_values", "test_follow", "test_work", "test_lead", "test_cancel", "test_statements", "test_guide",
		"test_signals"}
	var running sync.WaitGroup
	defer running.Wait()
	for name, run := range map[string]func(*scene){
		"oldest":    func(s *scene) { s.unittest(oldest, nil, core...) },
		"newest":    func(s *scene) { s.unittest(newest, nil, core...) },
		"old login": func(s *scene) { s.unittest(oldest, nil, "test_login") },
		"new login": func(s *scene) { s.unittest(newest, nil, "test_login") },
		"frameworks": func(s *scene) {
			s.unittest(newest, []string{"DATABASE_URL=" + s.databaseForDjango()}, "test_django", "test_starlette")
		},
	} {
		running.Go(func() { t.Run(name, func(t *testing.T) { run(&scene{T: t}) }) })
	}
}

// unittest runs each module as a program of its own, so that the time limit does not depend on how many there are.
func (s *scene) unittest(packages string, env []string, modules ...string) {
	s.packages = packages
	for _, module := range modules {
		cmd := s.command(filepath.Join(packages, "python3"), "-B", "-m", "unittest", "-v", module)
		cmd.Dir, cmd.Env = "../python/tests", append(cmd.Env, env...)
		s.launch(cmd).exits(0)
	}
}

// databaseForDjango starts PostgreSQL, and returns its URL.
func (s *scene) databaseForDjango() string {
	dir, err := os.MkdirTemp("", "django")
	s.must(err)
	s.Cleanup(func() { os.RemoveAll(dir) })
	rig, err := pgrig.New(dir, installed.Supported())
	installed.Need(s, err)
	ports, err := port.Hold(1)
	s.must(err)
	s.Cleanup(func() { ports.Close() })
	server, err := rig.Init(s.Context(), "django", ports.Addr(0), "fsync=off")
	s.must(err)
	s.must(server.Start(s.Context()))
	s.Cleanup(func() { s.must(server.Stop()) })
	return server.DSN()
}

// TestAsyncio_Slow fails where Python's AsyncClient handles a fault or a shutdown unlike the other clients.
func TestAsyncio_Slow(t *testing.T) {
	longtest.Slow(t)
	newest := newestPython(t)
	t.Parallel()
	names := []string{"publish repeats exactly", "lead moves and hands over", "work reports each result", "work shuts down in order"}
	if longtest.Wanted() {
		names = append(names, "publish never doubles", "follow resumes or says why not", "columns change",
			"lead ends with its lease", "lead notices a pause", "work renews until it is cut off", "work parks a crashing job alone")
	}
	url := clienttest.Start(t).URL()
	var running sync.WaitGroup
	defer running.Wait()
	for _, name := range names {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				s := newScene(t, url, "python", name)
				s.packages = newest
				scenarios[name](s)
			})
		})
	}
}
