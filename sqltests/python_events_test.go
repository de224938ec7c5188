package sqltests_test

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests/installed"
)

// TestPythonEvents_Slow fails if the shop of examples/events sells too much, loses or repeats an order, or if its projection
// counts an event twice or not at all, while a worker, the projector and the sequencer's node are killed.
func TestPythonEvents_Slow(t *testing.T) {
	t.Parallel() // it mostly waits for leases
	const stock, buyers, each = 24, 4, 8
	s := &shop{scenario: scenario{T: t}, python: python(t, "psycopg")}
	database := postgres(t, installed.Supported())
	c := cluster(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s.ctx, s.nodes = ctx, []string{c.DSN(1), c.DSN(2), c.DSN(3)}
	worker := s.startWorker()
	s.startWorker()
	projector, _ := s.start("projects after", "projector.py", "--postgres", database.DSN())
	s.put(0, "delivery", stock)
	tables := connect(t, database.DSN())
	projected := func(want string) func() bool {
		return func() bool {
			var got string
			err := tables.QueryRow(ctx, "SELECT concat_ws(' ', stock, sold, entry_id) FROM products, progress").Scan(&got)
			return err == nil && got == want
		}
	}
	s.until("the delivery is projected", projected(fmt.Sprint(stock, 0, 1)))

	var sold atomic.Int32
	var buying sync.WaitGroup
	defer buying.Wait()
	defer cancel()
	for i := range buyers {
		buying.Go(func() {
			for j := range each {
				if s.put(i, fmt.Sprint("order-", i, "-", j), -1) == http.StatusOK {
					sold.Add(1)
				}
			}
		})
	}
	var sequencer int
	query := "SELECT coalesce(substr(sequencer, 2)::int, 1) FROM walle.streams WHERE name = 'stock'"
	s.must(connect(t, c.DSN(1)).QueryRow(ctx, query).Scan(&sequencer))
	s.until("some orders are done", func() bool { return sold.Load() >= buyers })
	s.must(worker.Process.Kill())
	s.must(projector.Process.Kill())
	s.must(c.Act(ctx, sequencer, "kill"))
	buying.Wait()

	// The next projector gets entries again that the table has, as after a crash between COMMIT and ACK.
	walle := connect(t, c.DSN(sequencer%3+1))
	s.until("the consumer is restarted", func() bool {
		_, err := walle.Exec(ctx, "ALTER CONSUMER products RESTART FROM 1")
		return err == nil
	})
	// It must find the consumer's stream under its new name.
	s.until("the stream is renamed", func() bool {
		_, err := walle.Exec(ctx, `ALTER STREAM IF EXISTS stock RENAME TO "100% sold"`)
		return err == nil
	})
	s.start("projects after entry 0", "projector.py", "--postgres", database.DSN())
	s.until("all events are acknowledged", func() bool {
		var lag int
		return walle.QueryRow(ctx, "SELECT lag FROM walle.consumers").Scan(&lag) == nil && lag == 0
	})
	var events, requests int
	s.must(walle.QueryRow(ctx, `SELECT count(*), count(DISTINCT request) FROM "100% sold"`).Scan(&events, &requests))
	if sold.Load() != stock || events != stock+1 || requests != events {
		t.Errorf("%d of %d were sold, with %d events for %d requests", sold.Load(), stock, events, requests)
	}
	if !projected(fmt.Sprint(0, stock, stock+1))() {
		t.Error("the table differs from the events")
	}
}

// shop runs the programs of examples/events.
type shop struct {
	scenario
	python  string
	nodes   []string
	workers []string // URLs
}

// scenario is a test whose waits end with a context.
type scenario struct {
	*testing.T
	ctx context.Context
}

func (s scenario) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s scenario) until(what string, condition func() bool) {
	s.Helper()
	for tick := time.Tick(20 * time.Millisecond); !condition(); <-tick {
		if s.ctx.Err() != nil {
			s.Fatalf("it never happened that %s", what)
		}
	}
}

// programOutput collects what a program writes.
type programOutput struct {
	mu   sync.Mutex
	text []byte
}

func (o *programOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	return len(p), nil
}

func (o *programOutput) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

// start starts a program, waits until it says a text, and returns the rest of that line.
func (s *shop) start(text, program string, args ...string) (cmd *exec.Cmd, rest string) {
	s.Helper()
	args = append([]string{"-B", filepath.Join("../examples/events", program)}, args...)
	cmd = exec.CommandContext(s.ctx, s.python, append(args, s.nodes...)...)
	out := new(programOutput)
	cmd.Stderr = out
	s.must(cmd.Start())
	s.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if s.Failed() {
			s.Logf("%s:\n%s", program, out)
		}
	})
	s.until(program+" says "+text, func() (whole bool) {
		_, rest, _ = strings.Cut(out.String(), text)
		rest, _, whole = strings.Cut(rest, "\n")
		return whole
	})
	return cmd, rest
}

func (s *shop) startWorker() *exec.Cmd {
	cmd, port := s.start("listening on port ", "shop.py", "--port", "0")
	s.workers = append(s.workers, "http://127.0.0.1:"+port)
	return cmd
}

// put repeats a request on one worker after another, until it is done or refused.
func (s *shop) put(worker int, id string, change int) (status int) {
	for ; s.ctx.Err() == nil; worker++ {
		url := s.workers[worker%len(s.workers)] + "/pen/" + id
		body := strings.NewReader(fmt.Sprint(change))
		request, _ := http.NewRequestWithContext(s.ctx, http.MethodPut, url, body) // the URL is valid
		if response, err := http.DefaultClient.Do(request); err == nil {
			response.Body.Close()
			if status = response.StatusCode; status == http.StatusOK || status == http.StatusConflict {
				return status
			}
		}
	}
	return 0
}
