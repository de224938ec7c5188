package socket

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestGiveUp fails if a client that does not read fills the kernel, or if a write that is given up loses its place.
func TestGiveUp(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, timeout := range []time.Duration{0, time.Hour} {
		client, dialErr := net.Dial("tcp", l.Addr().String())
		tcp, err := l.Accept()
		if err != nil || dialErr != nil {
			t.Fatal(err, dialErr)
		}
		defer client.Close()
		const size = 8 << 20
		conn, reason := New(tcp), errors.New("no memory")
		conn.CapUnsent(32 << 10)
		conn.OnStall(func() { conn.GiveUp(reason) })
		rest, err := WriteWithin(conn, make([]byte, size), timeout)
		if held := conn.KernelBytes(false); err != reason || held > 512<<10 {
			t.Errorf("the write ends with %v, and the kernel holds %d bytes", err, held)
		}
		conn.Close()
		if n, _ := io.Copy(io.Discard, client); int(n)+len(rest) != size {
			t.Errorf("%d bytes have arrived, and %d are left", n, len(rest))
		}
	}
}

// TestUncap fails if the cap of one long result stays for the statements after it.
func TestUncap(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	tcp, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn := New(tcp)
	defer conn.Close()
	limit := func() (bytes int) {
		_ = conn.sender.raw.Control(func(fd uintptr) {
			bytes, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
		})
		return bytes
	}
	for range 2 {
		conn.CapUnsent(32 << 10)
		capped := limit()
		conn.Uncap()
		if capped != 32<<10 || limit() != 0 {
			t.Errorf("the limit is %d, and then %d", capped, limit())
		}
	}
}
