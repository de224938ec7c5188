package pghost

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestList fails if a host is listed twice, or if its attempts are separated or lose their order.
func TestList(t *testing.T) {
	cfg, err := pgconn.ParseConfig("host=a,b,a port=1,2,3 sslmode=prefer")
	if err != nil {
		t.Fatal(err)
	}
	hosts := List(cfg)
	set(cfg, hosts[2], hosts[0], hosts[1], hosts[2])
	var got string
	for _, h := range List(cfg) {
		got += fmt.Sprintln(h.Addr(), len(h), h[0].TLSConfig.ServerName, h[1].TLSConfig == nil)
	}
	if want := "a:3 4 a true\na:1 2 a true\nb:2 2 b true\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestNodeFailed fails if a client stays with a node that cannot serve it, or tries a wrong statement on every node.
func TestNodeFailed(t *testing.T) {
	for answer, want := range map[string]bool{
		"FATAL 57P01": true, "ERROR 57P03": true, "FATAL 08006": true, "ERROR 08007": true, "ERROR 58030": true, "FATAL 08P01": true,
		"ERROR 08P01": false, "ERROR 57014": false, "FATAL 28P01": false, "ERROR 42P01": false, "ERROR WA001": false,
	} {
		severity, code, _ := strings.Cut(answer, " ")
		if NodeFailed(fmt.Errorf("append: %w", &pgconn.PgError{Severity: severity, Code: code})) != want {
			t.Errorf("%s: want %t", answer, want)
		}
	}
	if NodeFailed(nil) || NodeFailed(io.ErrShortWrite) {
		t.Error("a node has failed without saying so")
	}
}

// TestFrozen fails if anything but silence counts as frozen.
func TestFrozen(t *testing.T) {
	for _, c := range []struct {
		name string
		node func(net.Conn) // nil refuses the connection
		want bool
	}{
		{"silent", func(net.Conn) {}, true},
		{"declines", func(c net.Conn) { io.ReadFull(c, make([]byte, 8)); c.Write([]byte("N")) }, false},
		{"hangs up", func(c net.Conn) { c.Close() }, false},
		{"refuses", nil, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got := Frozen(ctx, func(context.Context) (net.Conn, error) {
				if c.node == nil {
					return nil, syscall.ECONNREFUSED
				}
				ours, theirs := net.Pipe()
				go c.node(theirs)
				return ours, nil
			})
			if got != c.want {
				t.Errorf("%s: frozen is %t", c.name, got)
			}
		})
	}
}
