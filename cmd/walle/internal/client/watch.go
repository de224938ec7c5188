package client

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// watchedConn is a connection that fails when its node freezes.
//
// A deadline would not work, because CLAIM and other statements may legitimately wait for any length of time. Instead,
// once the client has been waiting for a while, a second connection probes whether the node still answers.
type watchedConn struct {
	net.Conn
	stop     context.CancelFunc // ends watch
	waiting  atomic.Int32       // calls of Read and Write in progress
	received atomic.Int64       // bytes
	frozen   atomic.Bool
}

// dialWatched opens a connection that fails after its node has been frozen for three to four times the timeout.
func dialWatched(ctx context.Context, dial pgconn.DialFunc, network, address string, timeout time.Duration) (
	net.Conn, error,
) {
	conn, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &watchedConn{Conn: conn}
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	go c.watch(ctx, timeout, func() bool {
		ctx, cancel := context.WithTimeout(ctx, 2*timeout)
		defer cancel()
		return pghost.Frozen(ctx, func(ctx context.Context) (net.Conn, error) { return dial(ctx, network, address) })
	})
	return c, nil
}

// watch closes the connection if the node answers neither on this connection nor on that of a probe.
func (c *watchedConn) watch(ctx context.Context, every time.Duration, probeTimesOut func() bool) {
	for {
		before := c.received.Load()
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
		silent := func() bool { return c.waiting.Load() > 0 && c.received.Load() == before }
		if silent() && probeTimesOut() && silent() {
			c.frozen.Store(true)
			_ = c.Close() // the waiting call reports the failure
			return
		}
	}
}

func (c *watchedConn) Read(p []byte) (int, error) {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, c.explain(err)
}

func (c *watchedConn) Write(p []byte) (int, error) {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

func (c *watchedConn) Close() error {
	c.stop()
	return c.Conn.Close()
}

func (c *watchedConn) explain(err error) error {
	if err != nil && c.frozen.Load() {
		return fmt.Errorf("the node at %s has stopped answering", c.RemoteAddr())
	}
	return err
}
