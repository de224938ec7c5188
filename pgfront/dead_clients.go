package pgfront

import (
	"time"

	"github.com/walle-log/walle/pgfront/socket"
)

// watchPause is how often the server looks for dead connections, and for followers that are cut off.
const watchPause = 5 * time.Second

// watchClients closes connections whose other end is gone, and warns followers that are cut off, until stop is closed.
func (s *Server) watchClients(stop <-chan struct{}) {
	ticker := time.NewTicker(watchPause)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		for _, conn := range s.socketsNow() {
			if silent, dead := conn.Dead(); dead {
				s.cfg.Logger.Info("connection lost", "client", conn.RemoteAddr(), "silent", silent)
				conn.Close()
			}
		}
		for _, conv := range s.sessionsNow() {
			conv.CheckWaits()
		}
	}
}

// socketsNow lists the connections of all sessions, and both connections of each relayed client.
func (s *Server) socketsNow() (conns []*socket.Conn) {
	for _, conv := range s.sessionsNow() {
		conns = append(conns, conv.Conn())
	}
	return append(conns, s.node.Relays().Sockets()...)
}
