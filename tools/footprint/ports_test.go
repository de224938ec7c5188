package footprint

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// portConnections is the limit of docs/operations/resources.md.
const portConnections = 128

// forgetConnections leaves idle connections on the HTTP and peer ports of a node, which has to go on serving.
func forgetConnections(tr *trial) {
	tr.create(plainTable)
	tr.begin()
	n := tr.nodes[0]
	tr.forget(n.HTTP, "GET /healthz HTTP/1.1\r\nHost: node\r\n\r\n")
	tr.forget(n.Peer, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00") // with empty settings
	tr.must(n.Check(tr.ctx, "/healthz"))
	tr.fill()
	tr.forTables(tr.hasAllRows)
}

// forget opens more connections than a port keeps. Each sends a greeting, and is answered.
func (tr *trial) forget(address, greeting string) {
	var conns []net.Conn
	for range 3 * portConnections {
		conn, err := tr.site.Dial(tr.ctx, "tcp", address)
		tr.must(err)
		tr.t.Cleanup(func() { conn.Close() })
		_, err = io.WriteString(conn, greeting)
		tr.must(err)
		_, err = conn.Read(make([]byte, 1))
		tr.must(err)
		conns = append(conns, conn)
	}
	var open atomic.Int64
	var reading sync.WaitGroup
	for _, conn := range conns {
		tr.must(conn.SetReadDeadline(time.Now().Add(3 * time.Second)))
		reading.Go(func() {
			if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
				open.Add(1)
			}
		})
	}
	reading.Wait()
	if open.Load() > portConnections {
		tr.t.Errorf("%s keeps %d idle connections", address, open.Load())
	}
}
