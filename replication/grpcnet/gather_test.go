package grpcnet

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/tools/longtest"
)

// counted counts the writes of a connection.
type counted struct {
	net.Conn
	writes int
}

func (c *counted) Write(p []byte) (int, error) {
	c.writes++
	return c.Conn.Write(p)
}

// TestGathered_Slow: all records of a message must go out in one write, and arrive as they were sent.
func TestGathered_Slow(t *testing.T) {
	longtest.Slow(t)
	ca := certstest.New(t)
	ca.Add(certs.Node, "n1")
	config := ca.Open("n1").Current().NodeConfig()
	a, b := net.Pipe()
	below := &counted{Conn: a}
	from, to := newGathered(below, config, tls.Client), newGathered(b, config, tls.Server)
	defer from.Close()
	message, got := bytes.Repeat([]byte("walle"), 20_000), make(chan []byte, 1)
	go func() {
		p := make([]byte, len(message))
		_, _ = io.ReadFull(to, p) // the comparison tells
		got <- p
	}()
	if err := from.Handshake(); err != nil {
		t.Fatal(err)
	}
	below.writes = 0
	if n, err := from.Write(message); n != len(message) || err != nil {
		t.Fatal(n, err)
	}
	if below.writes != 1 {
		t.Errorf("%d writes", below.writes)
	}
	select {
	case p := <-got:
		if !bytes.Equal(p, message) {
			t.Error("other bytes have arrived")
		}
	case <-time.After(10 * time.Second):
		t.Fatal("nothing has arrived")
	}
}
