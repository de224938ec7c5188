package quiet

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"golang.org/x/net/nettest"
)

func connect() (a, b net.Conn, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()
	if a, err = net.Dial("tcp", listener.Addr().String()); err == nil {
		b, err = listener.Accept()
	}
	return a, b, err
}

func TestKeepsContractOfConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b, err := connect()
		return Wrap(a), Wrap(b), func() { a.Close(); b.Close() }, err
	})
}

func TestErrorsAreThoseOfNet(t *testing.T) {
	a, b, err := connect()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.(*net.TCPConn).SetLinger(0), b.Close()); err != nil {
		t.Fatal(err)
	}
	conn, p := Wrap(a), make([]byte, 1)
	if _, err := conn.Read(p); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a read after a reset: %v", err)
	}
	for _, state := range []string{"reset", "closed"} {
		_, got := conn.Write(p)
		if _, want := a.Write(p); got == nil || got.Error() != want.Error() {
			t.Errorf("%s: got %v, want %v", state, got, want)
		}
		a.Close()
	}
}
