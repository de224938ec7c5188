package scenarios

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// TestOrders_Slow fails unless examples/orders mails, reminds, reports and shows each order once, while a node, the
// primary of PostgreSQL and the leading scheduler are killed.
func TestOrders_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	s := startShop(t)
	shown := s.watch()
	s.order(10)
	s.await("SELECT max(orders) FROM reports", "10")
	for _, victim := range []string{"n1", "pg-a", s.sql("SELECT reporter FROM reports ORDER BY entry_id DESC LIMIT 1")} {
		s.order(10) // these are under way
		pid, err := os.ReadFile(filepath.Join(s.data, victim+".pid"))
		s.must(err)
		s.must(syscall.Kill(int(number(strings.TrimSpace(string(pid)))), syscall.SIGKILL))
	}
	s.order(10)
	s.await("SELECT kind, count(*) FROM mails GROUP BY 1 ORDER BY 1", "receipt 50 reminder 50")
	s.await("SELECT count(*), count(DISTINCT order_id) FROM orders", "50 50")
	s.await("SELECT count(*) FROM mails m JOIN orders USING (order_id) WHERE kind = 'reminder' AND m.appended_at < remind_at", "0")
	s.await("SELECT max(orders), max(cents), count(DISTINCT reporter) FROM reports", "50 17500 2")
	s.until(func() error {
		if mails, err := os.ReadDir(filepath.Join(s.data, "mail")); len(mails) != 100 || shown.Load() != 50 {
			return fmt.Errorf("%d mails are sent, and the page has got %d orders; error %v", len(mails), shown.Load(), err)
		}
		return nil
	})
}

type shop struct {
	*scene
	page, data string
	orders     int
}

// startShop runs the example's own command, on a copy that PostgreSQL's user can read.
func startShop(t *testing.T) *shop {
	s := &shop{scene: &scene{T: t}}
	dir, err := os.MkdirTemp("", "orders")
	s.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	rig, err := pgrig.Open(dir, os.Getenv("WALLE_PROGRAM"))
	installed.Need(t, err)
	ports, err := port.Hold(9)
	s.must(err)
	t.Cleanup(func() { ports.Close() })
	s.page, s.url, s.data = "http://"+ports.Addr(0), "postgres://walle@"+ports.Addr(3)+"/walle?sslmode=disable", dir
	s.must(os.CopyFS(rig.Path("source"), os.DirFS("../../examples/orders")))
	s.must(os.Symlink(rig.Walle, rig.Path("walle")))
	s.must(os.Symlink(installed.Program(t, "node"), rig.Path("node"))) // /usr/bin may have an older one
	s.must(os.Mkdir(rig.Path("app"), 0o755))
	for _, name := range []string{"package.json", "node_modules", "dist", "python"} {
		s.must(exec.Command("cp", "-r", filepath.Join(packages(t), name), rig.Path("app")).Run())
	}
	cmd := rig.Command(context.Background(), rig.Path("source/start"), dir)
	path := []string{dir, rig.Bin, "/usr/bin", "/bin"}
	cmd.Env = append(cmd.Env, fmt.Sprint("PORT=", ports.Port(0)), "REMIND_AFTER=2s", "PATH="+strings.Join(path, ":"))
	p := s.launch(cmd)
	t.Cleanup(func() {
		logs, _ := filepath.Glob(rig.Path("*.log")) // the pattern is valid
		for _, log := range logs {
			if t.Failed() {
				t.Logf("%s:\n%s", log, launch.Tail(log))
			}
		}
		s.must(p.Signal(syscall.SIGTERM))
		p.exits(0)
	})
	p.expect("The shop is open")
	return s
}

// order places new orders. Like the page, it repeats each until it succeeds, and then once more.
func (s *shop) order(n int) {
	for range n {
		s.orders++
		body := fmt.Sprintf(`{"id": "%032d", "email": "anna@example.com", "item": "apples"}`, s.orders)
		post := func() error {
			response, err := (&http.Client{Timeout: patience}).Post(s.page+"/orders", "application/json", strings.NewReader(body))
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusCreated {
				return fmt.Errorf("order %d: %s", s.orders, response.Status)
			}
			return nil
		}
		s.until(post)
		s.until(post)
	}
}

// watch counts the orders that a page receives on one connection.
func (s *shop) watch() *atomic.Int64 {
	response, err := http.Get(s.page + "/events")
	s.must(err)
	s.Cleanup(func() { response.Body.Close() })
	shown := new(atomic.Int64)
	go func() {
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if lines.Text() == "event: orders" {
				shown.Add(1)
			}
		}
	}()
	return shown
}

// TestPlainWorker_Slow fails unless examples/worker.sh acknowledges one job, and reports the failures of another.
func TestPlainWorker_Slow(t *testing.T) {
	longtest.Slow(t)
	installed.Client(t, "psql")
	t.Parallel()
	s := &scene{T: t, url: clienttest.Start(t).URL()}
	s.sql("CREATE STREAM signups (email text) WITH (writers = 'any')", "INSERT INTO signups VALUES ('o''hara|@example.com'), ('')",
		"CREATE CONSUMER mailer ON signups WITH (readers = 'any', max_attempts = 1)")
	s.launch(exec.Command("../../examples/worker.sh", s.url)).expect("welcome, o'hara|@example.com")
	s.await("SELECT entry_id, state, error FROM walle.deliveries", "2 parked not an address")
}
