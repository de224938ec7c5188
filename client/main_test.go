package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
)

// cluster is shared. Tests that harm its nodes do not run in parallel, and repair them.
var cluster *clienttest.Cluster

func TestMain(m *testing.M) {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	flag.Parse()
	client.FollowBubbles()
	dir, err := os.MkdirTemp("", "walle-client")
	check(err)
	cluster, err = clienttest.New(dir)
	check(err)
	config, err := pgx.ParseConfig(cluster.URL())
	check(err)
	ports := fmt.Sprintf("%d,%d,%d", config.Port, config.Fallbacks[0].Port, config.Fallbacks[1].Port)
	for name, value := range map[string]string{ // for the examples
		"PGHOST": "127.0.0.1,127.0.0.1,127.0.0.1", "PGPORT": ports,
		"PGUSER": "walle", "PGDATABASE": "walle", "PGSSLMODE": "disable",
	} {
		check(os.Setenv(name, value))
	}
	code := m.Run()
	check(errors.Join(cluster.Close(), os.RemoveAll(dir)))
	os.Exit(code)
}

// long is a lease that does not expire however slow the machine is. A test that waits for it has failed.
const long = 10 * time.Minute

// brief is the lease of a leader whose stream is dropped or renamed with FORCE, which waits for it.
const brief = 5 * time.Second

// fixture is a stream of one test's own.
type fixture struct {
	testing.TB
	ctx    context.Context
	stream string
}

var streams atomic.Int32

func newFixture(t testing.TB) *fixture {
	// Go's cache of results misses the variables that TestMain reads. With this line, another program repeats the tests.
	_ = os.Getenv("WALLE_PROGRAM")
	ctx, cancel := context.WithTimeout(context.Background(), long/2)
	t.Cleanup(cancel)
	f := &fixture{t, ctx, fmt.Sprintf(`Log "%d'; --`, streams.Add(1))}
	f.exec("CREATE STREAM %s")
	return f
}

// exec runs statements in a session of their own, with the stream's name for each %s.
func (f *fixture) exec(statements ...string) {
	f.Helper()
	conn, err := pgx.Connect(f.ctx, cluster.URL())
	f.ok(err)
	defer conn.Close(f.ctx)
	for _, sql := range statements {
		_, err = conn.Exec(f.ctx, strings.ReplaceAll(sql, "%s", pgx.Identifier{f.stream}.Sanitize()))
		f.ok(err)
	}
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// fails demands an error that is want, unless that is nil, and has the text.
func (f *fixture) fails(err, want error, text string) {
	f.Helper()
	if err == nil || want != nil && !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		f.Fatalf("got error %v, want %v with %q", err, want, text)
	}
	if want != client.ErrUnknown && errors.Is(err, client.ErrUnknown) {
		f.Fatalf("the outcome is said to be unknown: %v", err)
	}
}

func (f *fixture) client() *client.Client {
	c, _ := f.faultyClient()
	return c
}

func (f *fixture) faultyClient() (*client.Client, *network) {
	config, err := pgx.ParseConfig(cluster.URL())
	f.ok(err)
	n := new(network)
	config.DialFunc = n.dial
	c := client.NewFromConfig(config)
	f.Cleanup(c.Close)
	return c, n
}

func (f *fixture) campaign(c *client.Client) *client.Claim {
	f.Helper()
	claim, err := c.Campaign(f.ctx, f.stream, client.Options{Name: "anna", Lease: long})
	f.ok(err)
	return claim
}

func (f *fixture) append(claim *client.Claim, entries ...string) (at client.Position) {
	f.Helper()
	for _, data := range entries {
		var err error
		at, err = claim.Append(f.ctx, []byte(data))
		f.ok(err)
	}
	return at
}

func (f *fixture) read(after client.Position) (entries []string, err error) {
	for e, err := range f.client().Read(f.ctx, f.stream, after) {
		if err != nil {
			return entries, err
		}
		entries = append(entries, string(e.Data))
	}
	return entries, nil
}

func (f *fixture) wantLog(want ...string) {
	f.Helper()
	got, err := f.read(client.Position{})
	f.ok(err)
	if !slices.Equal(got, want) {
		f.Fatalf("the stream has %d entries %.20q, want %d %.20q", len(got), got, len(want), want)
	}
}

// until polls for a condition.
func (f *fixture) until(what string, condition func() bool) {
	f.Helper()
	for tick := time.Tick(5 * time.Millisecond); !condition(); <-tick {
		if f.ctx.Err() != nil {
			f.Fatalf("it never happened that %s", what)
		}
	}
}

// node is the one that the stream's writer is connected to.
func (f *fixture) node() string {
	f.Helper()
	for l, err := range f.client().Observe(f.ctx, f.stream) {
		f.ok(err)
		if l.Node != "" {
			return l.Node
		}
	}
	panic("Observe has ended without an error")
}

func pull[T any](f *fixture, seq iter.Seq2[T, error]) func() (T, error) {
	next, stop := iter.Pull2(seq)
	f.Cleanup(stop)
	return func() (T, error) {
		v, err, _ := next()
		return v, err
	}
}

// network lies between one client and the nodes.
type network struct {
	mu    sync.Mutex
	conns []*faultyConn
	down  bool
	limit int // of open connections; 0 is none

	delay atomic.Int64 // of each answer, as a time.Duration

	breakAt atomic.Pointer[string] // the first connection that is about to send this text breaks instead
}

// faultyConn loses what it receives while it is deaf.
type faultyConn struct {
	net.Conn
	network      *network
	deaf, closed atomic.Bool
}

func (c *faultyConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func (c *faultyConn) Write(p []byte) (int, error) {
	if text := c.network.breakAt.Load(); text != nil && strings.Contains(string(p), *text) && c.network.breakAt.CompareAndSwap(text, nil) {
		c.Close()
	}
	return c.Conn.Write(p)
}

func (c *faultyConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.deaf.Load() {
			if delay := c.network.delay.Load(); delay > 0 {
				<-time.After(time.Duration(delay))
			}
			return n, err
		}
	}
}

func (n *network) dial(ctx context.Context, kind, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, kind, address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = slices.DeleteFunc(n.conns, func(c *faultyConn) bool { return c.closed.Load() })
	if n.down || n.limit > 0 && len(n.conns) == n.limit {
		conn.Close()
		return nil, errors.New("the network is down")
	}
	n.conns = append(n.conns, &faultyConn{Conn: conn, network: n})
	return n.conns[len(n.conns)-1], nil
}

// deafen makes the open connections lose answers, and refuses new ones.
func (n *network) deafen() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = true
	for _, c := range n.conns {
		c.deaf.Store(true)
	}
}

// cut breaks the open connections, and says whether new ones are refused.
func (n *network) cut(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.Close()
	}
	n.conns, n.down = nil, down
}
