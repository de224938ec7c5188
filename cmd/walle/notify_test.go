package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

// systemd must not take a node for started that cannot serve clients, and must give it
// the time to stop that its flags give to sessions.
func TestNotify_Slow(t *testing.T) {
	longtest.Slow(t)
	path := filepath.Join(t.TempDir(), "s")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	list := nodes(t, 3)
	first := list[0].launch(t, "--cluster", clusterFlag(list), "--drain-time", "40s")
	second := list[1].launch(t, "--cluster", clusterFlag(list))
	third := list[2].launch(t, "--cluster", clusterFlag(list))
	said := func() string {
		t.Helper()
		buf := make([]byte, 1024)
		if err := socket.SetReadDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		n, err := socket.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		return string(buf[:n])
	}
	for range list {
		if got := said(); got != "READY=1" {
			t.Fatalf("systemd is told %q, want READY=1", got)
		}
	}
	first.terminate()
	if got := said(); !strings.Contains(got, "STOPPING=1\nEXTEND_TIMEOUT_USEC=60000000") {
		t.Errorf("systemd is told %q", got)
	}
	second.terminate()
	third.kill()
	said()

	// Alone, it serves SQL but is not ready: the next word is that it stops.
	first = list[0].launch(t)
	list[0].wantServing(first)
	first.terminate()
	if got := said(); !strings.HasPrefix(got, "STOPPING=1") {
		t.Errorf("a node without a majority says %q", got)
	}
}
