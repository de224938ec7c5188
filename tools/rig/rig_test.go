package rig

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/rig/network"
)

// TestLinks fails if a rule affects other links than its fault says.
func TestLinks(t *testing.T) {
	link := network.Between([]int{1, 2}, []int{3, 4})
	for _, c := range []struct {
		from, to int
		want     bool
	}{{1, 3, true}, {3, 2, true}, {1, 2, false}, {3, 4, false}, {0, 1, false}, {1, 0, false}, {0, 3, false}} {
		if got := link(c.from, c.to); got != c.want {
			t.Errorf("from %d to %d is cut: %t, want %t", c.from, c.to, got, c.want)
		}
	}
}

func openSite(t *testing.T) *Site {
	s, err := Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(nil); err != nil {
			t.Error(err)
		}
	})
	return s
}

// TestExits fails if a server that ends by itself goes unreported or is not restarted, or if a fault is reported.
func TestExits(t *testing.T) {
	site, exits, script := openSite(t), make(chan Exit, 3), "exit 7"
	site.OnExit = func(e Exit) { exits <- e }
	started := make(chan bool, 3)
	s := site.Clients.NewServer("sh", func() *exec.Cmd {
		cmd := exec.Command("sh", "-c", script)
		script = "exec sleep 600"
		started <- true
		return cmd
	})
	s.Start()
	if e := <-exits; e.Code != 7 || e.Err == nil {
		t.Errorf("it has ended by itself: %+v", e)
	}
	<-started
	<-started
	thaw, up := s.Freeze(), s.Kill()
	if e := <-exits; e.Err != nil {
		t.Errorf("it was killed: %+v", e)
	}
	up()
	thaw()
	<-started
}

// TestProxy fails if a proxy that buffers passes a request on, or loses it when its client has gone.
func TestProxy(t *testing.T) {
	host := openSite(t).Clients
	l, listening := host.listen(0)
	p, proxying := host.newProxy(1, host.Addr(0))
	client, dialing := host.dial(t.Context(), host.Addr(1))
	if err := errors.Join(listening, proxying, dialing); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	flush := p.Buffer()
	fmt.Fprint(client, "late")
	client.Close()
	_ = server.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	early, _ := io.ReadAll(server)
	flush()
	_ = server.SetReadDeadline(time.Time{})
	if late, err := io.ReadAll(server); len(early) > 0 || string(late) != "late" {
		t.Errorf("%q before the flush, %q after it: %v", early, late, err)
	}
}
