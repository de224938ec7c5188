package client

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/pghost"
)

// serveRelease returns the URL of a server that admits everyone, and names a release.
func serveRelease(t *testing.T, release string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			wire := pgproto3.NewBackend(conn, conn)
			_, _ = wire.ReceiveStartupMessage()
			wire.Send(&pgproto3.AuthenticationOk{})
			wire.Send(&pgproto3.ParameterStatus{Name: "server_version", Value: "15.0 (WALLE " + release + ")"})
			wire.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
			_ = wire.Flush()
			_, _ = wire.Receive()
			conn.Close()
		}
	}()
	return "postgres://walle@" + l.Addr().String() + "/walle?sslmode=disable"
}

// The commands and the Go client must name the release of a node that is too old, and must accept all later ones.
func TestOldNode(t *testing.T) {
	for release, old := range map[string]bool{"v0.1.0": true, "v0.9.0-dev+1.a": true, "v0.10.0": true, "v0.11.0": false, "v1.0.1": false} {
		dsn := serveRelease(t, release)
		cfg, err := Flags{DSN: dsn}.Config(nil)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := Connect(t.Context(), cfg)
		if !old && err == nil {
			conn.Close(t.Context())
			continue
		}
		if !old || !errors.Is(err, pghost.ErrOldNode) || !strings.Contains(err.Error(), release) {
			t.Fatalf("a command gets from %s: %v", release, err)
		}
		c, err := walle.New(dsn)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Tail(t.Context(), "s"); !errors.Is(err, pghost.ErrOldNode) {
			t.Errorf("the Go client gets from %s: %v", release, err)
		}
		c.Close()
	}
}
