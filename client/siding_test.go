package client_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

// gatedConn holds large writes back until gate is closed.
type gatedConn struct {
	net.Conn
	gate <-chan struct{}
}

func (c gatedConn) Write(p []byte) (int, error) {
	if len(p) > 64<<10 {
		<-c.gate
	}
	return c.Conn.Write(p)
}

// The lease must be renewed while a large append blocks the claim's connection.
func TestRenewalPassesLargeAppend(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	config, err := pgx.ParseConfig(cluster.URL())
	f.ok(err)
	blocked, unblock := context.WithCancel(f.ctx)
	config.DialFunc = func(ctx context.Context, kind, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, kind, address)
		return gatedConn{conn, blocked.Done()}, err
	}
	c := client.NewFromConfig(config)
	defer c.Close()
	defer unblock()
	claim := f.campaign(c)
	pending := claim.Send(f.ctx, make([]byte, 4<<20))
	end := time.Now().Add(claim.Remaining())
	f.until("the lease is renewed", func() bool { return claim.Remaining() > time.Until(end)+time.Second/2 })
	unblock()
	_, err = pending.Wait(f.ctx)
	f.ok(err)
}
