package server

import (
	"context"
	"fmt"
	"net"
	"time"
)

// closeTime limits the time for closing a node after its sessions have ended.
const closeTime = 20 * time.Second

// notify sends systemd a message about the state of this process, if systemd expects such messages.
func (s *server) notify(state string) {
	addr := s.cfg.NotifySocket
	if addr == "" {
		return
	}
	conn, err := net.Dial("unixgram", addr)
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		s.log.Warn("systemd is not told about this node", "state", state, "error", err)
	}
}

// notifyReady waits until the node can serve clients, and then tells systemd that it has started. A drained node
// counts as started. notifyReady returns early if ctx is cancelled or the node stops.
func (s *server) notifyReady(ctx context.Context) {
	if s.cfg.NotifySocket == "" {
		return
	}
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for s.serves(ctx) != nil {
		select {
		case <-again.C:
		case <-ctx.Done():
			return
		case <-s.alive.Done():
			return
		}
	}
	s.notify("READY=1")
}

// notifyStopping asks systemd to wait as long as the sessions may need to end, whatever timeout the unit has.
func (s *server) notifyStopping() {
	s.notify(fmt.Sprintf("STOPPING=1\nEXTEND_TIMEOUT_USEC=%d", (s.cfg.Drain + closeTime).Microseconds()))
}
