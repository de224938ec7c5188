package pgfront

import (
	"errors"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/query/pgerror"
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
	conv, err := s.newConversation(client)
	if err != nil {
		s.countRefusal(err)
		client.Refuse(s.node.Explain(err))
		return
	}
	defer s.unregister(conv)
	defer s.review.Watch(client, s.cfg.Engine.TimeOfDay(time.Now()), conv.Life().Expel)()
	client.OnDistrust(conv.Life().Expel)
	conv.Audit().Write("login", "database", client.Database, "proof", string(client.Proof))
	conv.serve()
	client.Close() // once walle.sessions no longer shows the session, its slot is free
}

// relay forwards a client's connection to another cluster. Shutdown waits for it as it does for a session.
func (s *Server) relay(client *login.Client) {
	s.countRelayed(1)
	defer s.countRelayed(-1)
	s.node.Relays().Serve(client)
}

func (s *Server) countRelayed(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relayed += delta
	s.checkDrained()
}

// serveRequest cancels or ends the session that a request names. If no session here has that pid and secret, the
// request goes to the relayed connections, which ignore a request that is meant for another connection.
func (s *Server) serveRequest(r login.Request) {
	switch conv := s.sessionWith(r.Key.PID); {
	case conv == nil || conv.secret != r.Key.Secret:
		s.node.Relays().Forward(r)
	case r.Kind == login.Cancel:
		conv.Interrupt(failure.ErrCancelled)
	case r.Kind == login.Leave:
		conv.Life().Leave()
	case r.Kind == login.Stop:
		conv.Life().Stop()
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

// countRefusal counts a login that has failed, unless the client has only gone away.
func (s *Server) countRefusal(err error) {
	told, ok := errors.AsType[*pgerror.Error](err)
	switch {
	case !ok:
	case told.Code == pgerrcode.TooManyConnections:
		s.cfg.Metrics.Refused(metrics.RefusedLimit)
	case pgerrcode.IsInvalidAuthorizationSpecification(told.Code):
		s.cfg.Metrics.Refused(metrics.RefusedAuthentication)
	case pgerrcode.IsOperatorIntervention(told.Code):
		s.cfg.Metrics.Refused(metrics.RefusedUnavailable)
	default:
		s.cfg.Metrics.Refused(metrics.RefusedOther)
	}
}
