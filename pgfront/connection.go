package pgfront

import (
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/socket"
)

// serveConn lives as long as a connection.
func (s *Server) serveConn(conn *socket.Conn, pending *login.Pending) {
	client, err := pending.Login()
	if err != nil {
		s.cfg.Logger.Debug("client not let in", "client", conn.RemoteAddr(), "reason", err)
		s.countRefusal(err)
		return
	}
	defer client.Close()
	if client.Remote {
		s.relay(client)
		return
	}
	session, err := s.newSession(client)
	if err != nil {
		s.countRefusal(err)
		client.Refuse(s.explain(err))
		return
	}
	defer s.unregister(session)
	client.OnDistrust(session.life.expel)
	session.audit.write("login", "database", client.Database, "proof", string(client.Proof))
	session.serve()
	client.Close() // once walle.sessions no longer shows the session, its slot is free
}

// relay takes a client to another cluster. Shutdown waits for it as for a session.
func (s *Server) relay(client *login.Client) {
	s.countRelayed(1)
	defer s.countRelayed(-1)
	s.relays.Serve(client)
}

func (s *Server) countRelayed(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relayed += delta
	s.checkDrained()
}

// serveRequest cancels or ends the session that a request names. If no session here has that pid and secret, the
// request goes to the relayed connections, which ignore it unless it is theirs.
func (s *Server) serveRequest(r login.Request) {
	switch session := s.sessionWith(r.Key.PID); {
	case session == nil || session.secret != r.Key.Secret:
		s.relays.Forward(r)
	case r.Kind == login.Cancel:
		session.interrupt(errCancelled)
	case r.Kind == login.Leave:
		session.life.leave()
	case r.Kind == login.Stop:
		session.life.stop()
	}
}

// loginCatalog is the catalog as package login sees it.
type loginCatalog struct{ *catalog.Catalog }

func (c loginCatalog) Roles() *rights.State { return c.Snapshot().Rights() }

func (c loginCatalog) IsBlank() bool { return c.Snapshot().Version() == 0 }

func (c loginCatalog) Cluster(name string) (self, exists bool) {
	cluster, exists := c.Snapshot().Cluster(name)
	return exists && cluster.IsSelf(), exists
}

func (c loginCatalog) ClusterNames() (names []string) {
	for _, cluster := range c.Snapshot().Clusters() {
		names = append(names, cluster.Name)
	}
	return names
}
