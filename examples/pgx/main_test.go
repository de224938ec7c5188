package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/examples/internal/exampletest"
	"github.com/walle-log/walle/tools/longtest"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

// contest is a cluster and two instances of the example.
type contest struct {
	*testing.T
	cluster   *clienttest.Cluster
	lease     time.Duration
	instances map[string]*exampletest.Instance
}

func (c *contest) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// scan repeats a query until it returns a row. All nodes must be running.
func (c *contest) scan(query string, row ...any) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	for ; ; time.Sleep(50 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, c.cluster.URL())
		if err == nil {
			err = conn.QueryRow(ctx, query).Scan(row...)
			conn.Close(ctx)
		}
		if err == nil || ctx.Err() != nil {
			c.must(err)
			return
		}
	}
}

var acknowledgement = regexp.MustCompile(`has appended up to (\d+)`)

// acknowledged returns the last number for which an instance has had an answer, and how many answers it has reported.
func (c *contest) acknowledged(name string) (last int64, reports int) {
	for _, match := range acknowledgement.FindAllStringSubmatch(c.instances[name].Output(), -1) {
		last, _ = strconv.ParseInt(match[1], 10, 64)
		reports++
	}
	return last, reports
}

// awaitLeader waits until an instance has appended twice, so that the second time has begun after the call.
func (c *contest) awaitLeader() (name string) {
	c.Helper()
	before := make(map[string]int)
	for name := range c.instances {
		_, before[name] = c.acknowledged(name)
	}
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for name := range c.instances {
			if _, reports := c.acknowledged(name); reports >= before[name]+2 {
				return name
			}
		}
	}
	c.Fatalf("nobody leads:\n%s\n%s", c.instances["anna"].Output(), c.instances["ben"].Output())
	return ""
}

// strike kills or freezes the leader or its node, and mends that once the stream grows again.
func (c *contest) strike(fault int) {
	leader := c.instances[c.awaitLeader()]
	var node string
	c.scan("SELECT node FROM walle.writers WHERE stream = 'numbers'", &node)
	time.Sleep(rand.N(c.lease / 10))
	switch fault % 4 {
	case 0:
		c.must(c.cluster.Kill(node))
		c.awaitLeader()
		c.must(c.cluster.Restart(node))
	case 1:
		c.must(c.cluster.Freeze(node))
		c.awaitLeader()
		c.must(c.cluster.Thaw(node))
	case 2:
		leader.Kill()
		c.awaitLeader()
		leader.Restart()
	case 3:
		c.must(leader.Freeze())
		c.awaitLeader()
		c.must(leader.Signal(syscall.SIGCONT))
	}
}

// Whatever fails, one instance must go on, and the rows of each must be 1, 2, 3 and so on, up to the last acknowledged one.
func TestFailover_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, lease := range longtest.Or([]time.Duration{time.Second}, []time.Duration{time.Second, 10 * time.Second}) {
		t.Run(lease.String(), func(t *testing.T) {
			t.Parallel()
			c := &contest{T: t, cluster: clienttest.Start(t), lease: lease, instances: map[string]*exampletest.Instance{}}
			for _, name := range []string{"anna", "ben"} {
				c.instances[name] = exampletest.StartClient(t, "-url", c.cluster.URL(), "-name", name, "-lease", lease.String())
			}
			for fault := range longtest.Or(4, 50) {
				c.strike(fault)
			}
			for _, instance := range c.instances {
				c.must(instance.End(t.Context(), syscall.SIGINT))
			}
			for name := range c.instances {
				var rows, misplaced int64
				c.scan(fmt.Sprintf(`SELECT count(*), count(*) FILTER (WHERE n <> place) FROM
					(SELECT n, row_number() OVER (ORDER BY entry_id) AS place FROM numbers WHERE writer = '%s') own`, name),
					&rows, &misplaced)
				last, _ := c.acknowledged(name)
				t.Logf("%s has %d rows, and %d were acknowledged", name, rows, last)
				if misplaced > 0 || rows < last || last == 0 {
					t.Errorf("%d rows are misplaced:\n%s", misplaced, c.instances[name].Output())
				}
			}
		})
	}
}
