package client_test

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/client"
)

// slowLogin is a socket whose first write returns only when pgx has begun to read in the background, as on a busy
// machine. It counts the reads that are under way at once.
type slowLogin struct {
	net.Conn
	reading  chan struct{} // closed by the second read, which finds nothing after the login
	reads    atomic.Int32
	readers  atomic.Int32
	overlaps *atomic.Int32
}

func (s *slowLogin) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	<-s.reading
	return n, err
}

func (s *slowLogin) Read(p []byte) (int, error) {
	if s.reads.Add(1) == 2 {
		close(s.reading)
	}
	if s.readers.Add(1) > 1 {
		s.overlaps.Add(1)
	}
	defer s.readers.Add(-1)
	return s.Conn.Read(p)
}

// TestSlowLogin fails if pgx still reads from a socket that the client has taken over, and so takes its first answer.
func TestSlowLogin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, err := client.New(cluster.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var overlaps atomic.Int32
	c.WrapSockets(func(socket net.Conn) net.Conn {
		return &slowLogin{Conn: socket, reading: make(chan struct{}), overlaps: &overlaps}
	})
	if _, err := c.Campaign(f.ctx, f.stream, client.Options{Lease: long}); err != nil {
		t.Fatal(err)
	}
	if n := overlaps.Load(); n > 0 {
		t.Errorf("%d reads have begun beside another", n)
	}
}
