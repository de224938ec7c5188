package client

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// Client talks to one cluster. Each claim and observer has a connection of its own, and so has each stream that it
// publishes to. The followers of a stream share a few connections, and so do the replicas of [Partitions].
type Client struct {
	// Logger receives a message when a claim begins, ends or leaves its node, a warning when the cluster stays unreachable
	// or background work fails, and a debug message for each retry. If it is nil, slog.Default is used. Set it before you use
	// the Client.
	Logger *slog.Logger
	// BatchInterval lets a node collect new entries for up to this long before it sends them to a follower. On a busy
	// stream that saves processor time on both sides. For [Partitions], zero means 100 ms.
	// Set it before you use the Client.
	BatchInterval time.Duration
	// MaxSnapshots is how many replicas of this Client take a snapshot or a checkpoint at a time, and also how many
	// load one. Further replicas wait for their turn. A replica that has stalled no longer counts towards the limit.
	// Calls of [Replica.Snapshot] are not limited. Zero means 4. Set it before you use the Client.
	MaxSnapshots int

	hosts     []*pgconn.Config // one for each host of the connection string
	files     pghost.Files     // read again for each connection
	preferred atomic.Int32     // index of the host to try first
	lookups   atomic.Uint32    // rotates the addresses of a host that has several

	signsOfLife sync.Map // maps a node's address to its watchdog.signsOfLife
	sidings     sync.Map // maps the index of a host to its *siding, an extra connection for renewals
	queries     *gate    // limits the queries that every replica or follower makes for itself
	retries     *gate    // like the gate queries, but for queries that keep failing

	saving, loading snapshotLimit // separate limits, because a checkpoint may wait for an instance that is loading

	stalls pace // how long recent probes have taken
	delays pace // how long recent late, or nearly late, answers have taken

	nextWarning  atomic.Int64 // by now(); keeps a thousand retrying partitions from each logging a warning
	nextStayNote atomic.Int64 // like nextWarning, for claims that stay on a silent node

	written, scanned positions

	ctx  context.Context // ends with Close
	stop context.CancelCauseFunc

	mu        sync.Mutex           // guards what follows, and orders additions to running before Close
	idle      []*conn              // for short queries
	hasSpares bool                 // closeSpares is going to run
	pipelines map[stream]*pipeline // of Publish
	followers map[stream]*followers
	running   sync.WaitGroup // claims, replicas and pipelines
}

const demoURL = "postgres://app@127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle"

// New returns a client for a connection string in either of libpq's forms, which should list all nodes:
//
//	postgres://app@db1:7432,db2:7432,db3:7432/walle
//
// PGHOST and libpq's other variables supply what it leaves out. If they name no host either, the empty string stands
// for the cluster of "walle demo". New does not connect. As in libpq, each connection reads the files of the
// certificates and of the password again.
func New(connString string) (*Client, error) {
	if connString+os.Getenv("PGHOST")+os.Getenv("PGPORT")+os.Getenv("PGSERVICE") == "" {
		connString = demoURL
	}
	config, err := pghost.ParseConfig(connString)
	if err != nil {
		return nil, err
	}
	return NewFromConfig(config), nil
}

// NewFromConfig is like New, for a configuration from pgx.ParseConfig that you have adjusted, such as its TLS settings.
// If you have set the password or the root certificates, their files are not read again.
func NewFromConfig(config *pgx.ConnConfig) *Client {
	c := &Client{hosts: splitHosts(&config.Config), pipelines: make(map[stream]*pipeline), followers: make(map[stream]*followers)}
	c.files = pghost.FilesOf(config)
	c.queries, c.retries = newGate(maxIdle), newGate(maxIdle)
	c.ctx, c.stop = context.WithCancelCause(context.Background())
	return c
}

// Close resigns all claims, and ends all replicas, followers, observers and calls of Publish, Consume and Work.
func (c *Client) Close() {
	c.mu.Lock()
	c.stop(fmt.Errorf("the client is %w", ErrClosed))
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()
	for _, conn := range idle {
		conn.terminate()
	}
	c.running.Wait()
}

func (c *Client) log() *slog.Logger { return cmp.Or(c.Logger, slog.Default()) }

// spawn runs f in a goroutine for which Close waits. It fails if the client is closed.
func (c *Client) spawn(f func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() == nil {
		c.running.Go(f)
	}
	return context.Cause(c.ctx)
}

// either returns a context that ends as soon as one of the two given contexts ends, and has the cause of that context.
func either(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if other.Err() != nil {
		cancel(context.Cause(other))
	}
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}

// ask runs short queries, on whichever node answers. f may be called several times.
func (c *Client) ask(ctx context.Context, s stream, f func(*conn) error) error {
	if err := s.check(); err != nil {
		return err
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	return c.retry(ctx, s, func() error { return c.borrow(ctx, f) })
}

// askInTurn is like ask, for queries that hundreds of replicas may make at the same moment. Each attempt first
// passes a gate, because otherwise the retries would prolong an overload. Queries that have failed on several
// nodes use a separate gate, so that streams without a majority do not hold up the others.
func (c *Client) askInTurn(ctx context.Context, s stream, f func(*conn) error) error {
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	attempts := 0
	return c.retry(ctx, s, func() error {
		line := c.queries
		if attempts >= min(len(c.hosts), 3) {
			line = c.retries
		}
		attempts++
		defer line.enter(ctx)()
		return c.borrow(ctx, f)
	})
}

// A client keeps maxIdle connections for short queries. During a burst it keeps up to maxSpare, for spareTime,
// because new logins would add to the load that has made the queries slow.
const (
	maxIdle   = 4
	maxSpare  = 32
	spareTime = 3 * time.Second
)

// borrow lends f a connection, which is closed if ctx ends. If f succeeds, the connection is kept for reuse.
func (c *Client) borrow(ctx context.Context, f func(*conn) error) error {
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, conn.close)
	err = f(conn)
	if stop() && err == nil {
		c.release(conn)
	} else {
		conn.close()
	}
	return err
}

// acquire returns an idle connection to the preferred host, or a new connection.
func (c *Client) acquire(ctx context.Context) (*conn, error) {
	c.mu.Lock()
	for len(c.idle) > 0 {
		conn := c.idle[len(c.idle)-1]
		c.idle = c.idle[:len(c.idle)-1]
		if conn.host == c.preferred.Load() {
			c.mu.Unlock()
			return conn, nil
		}
		conn.close()
	}
	c.mu.Unlock()
	return c.connect(ctx)
}

func (c *Client) release(conn *conn) {
	conn.watch(probeAfter, patience)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) == maxSpare || c.ctx.Err() != nil {
		conn.close()
		return
	}
	c.idle = append(c.idle, conn)
	if len(c.idle) > maxIdle && !c.hasSpares {
		c.hasSpares = true
		time.AfterFunc(spareTime, c.closeSpares)
	}
}

func (c *Client) closeSpares() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.hasSpares = false; len(c.idle) > maxIdle; c.idle = c.idle[1:] {
		c.idle[0].close()
	}
}
