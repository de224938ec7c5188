package grpcnet

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestFarConnectionsUseBBR(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := tcp{}.Dial(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	control := func(set string) (now string) {
		t.Helper()
		err := raw.Control(func(fd uintptr) {
			if set != "" {
				if err := unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, set); err != nil {
					t.Skipf("this system does not let the test use %s: %v", set, err)
				}
			}
			now, _ = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		})
		if err != nil {
			t.Fatal(err)
		}
		return now
	}
	control("bbr")
	control("reno")
	tolerateLoss(conn, time.Hour)
	if control("") != "reno" {
		t.Errorf("a near connection uses %s", control(""))
	}
	tolerateLoss(conn, 0)
	if control("") != "bbr" {
		t.Errorf("a far connection uses %s", control(""))
	}
}
