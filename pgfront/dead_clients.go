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
		for _, session := range s.sessionsNow() {
			session.unlimited.checkClient()
			session.tailed.checkReach()
			session.listened.checkReach()
		}
	}
}

// socketsNow lists the connections of all sessions, and both connections of those that are relayed.
func (s *Server) socketsNow() (conns []*socket.Conn) {
	for _, session := range s.sessionsNow() {
		conns = append(conns, session.conn)
	}
	return append(conns, s.relays.Sockets()...)
}

// The limits of the time in which a client's machine must acknowledge the answer to its CLAIM. Between them it is half
// the lease. The lower one allows for three retransmissions.
const minReceiptTimeout, maxReceiptTimeout = 2 * time.Second, 30 * time.Second

// expectClaimReceipt closes a connection if the answer to a CLAIM, which is about to be written, never arrives. A
// standby's machine may have died while it waited in line. Its node would renew the claim until the keepalives have
// failed, and no program would lead for a minute.
//
// The lease still has to run out: perhaps only the acknowledgement was lost, and the client goes by valid_ms.
func (s *Server) expectClaimReceipt(conn *socket.Conn, lease time.Duration) {
	timeout := min(max(lease/2, minReceiptTimeout), maxReceiptTimeout)
	log := s.cfg.Logger // the timer must not keep a closed server in memory
	conn.ExpectReceipt(timeout, func() {
		log.Info("connection lost before the answer to a claim", "client", conn.RemoteAddr(), "silent", timeout)
		conn.Close()
	})
}
