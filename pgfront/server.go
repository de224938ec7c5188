package pgfront

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/socket"
)

// Config configures a Server.
type Config = session.Config

// LevelAudit is the level of the lines of the audit trail. No --log-level hides it.
const LevelAudit = session.LevelAudit

// Server answers the PostgreSQL clients of one node. Serve may be called for several listeners.
//
// Each connection gets a goroutine, which lets the client log in and then runs its conversation. The server keeps a list of
// all conversations, because much has to find a session from outside. For example, a request to cancel arrives on a new
// connection, and names its session only by the pid and a secret. walle.sessions, the watch for dead clients and Shutdown
// use the same list.
//
// Shutdown cannot just close the connections, since a client would then never learn the outcomes of its appends in flight.
// So it first lets the sessions finish their transactions, and stops the remaining ones only at its deadline.
type Server struct {
	node   *session.Node
	cfg    *Config // the configuration, with the defaults that NewNode has filled in
	kinds  statementTable
	logins *login.Authenticator
	review login.Review

	running sync.WaitGroup // connections
	drained chan struct{}  // closed once the server stops and has no session

	mu        sync.Mutex // guards what follows
	stopping  bool
	listeners map[net.Listener]struct{}
	sessions  map[int32]*conversation // by process number
	relayed   int                     // clients that are in relays.Serve
	conns     map[net.Conn]struct{}
	lastPID   int32
}

// New makes a server that does not listen yet.
func New(c Config) (_ *Server, err error) {
	s := &Server{
		cfg: &c, kinds: newStatementTable(), lastPID: activity.AnyPID(c.Node), drained: make(chan struct{}),
		listeners: make(map[net.Listener]struct{}), sessions: make(map[int32]*conversation), conns: make(map[net.Conn]struct{}),
	}
	if s.node, err = session.NewNode(s.cfg, localSessions{s}, s.kinds.grammar()); err != nil {
		return nil, err
	}
	c.Catalog.RightsFeed.Listen(s.review.Note)
	s.logins = login.NewAuthenticator(login.Config{
		Catalog: loginCatalog{c.Catalog}, Database: s.cfg.Database,
		Certificates: c.Certificates, AcceptInsecure: c.AcceptInsecure, AdmitLocalWalle: c.AdmitLocalWalle, SetsPassword: c.SetsPassword,
		MaxConnections: s.cfg.MaxConnections, Reserved: c.Reserved, Timeout: s.cfg.StartupTimeout, Turns: s.node.Turns(),
		OnRequest: s.serveRequest, Audit: s.node.Audit, Logger: s.cfg.Logger,
	})
	return s, nil
}

// Logins returns the Authenticator for the clients of this node.
func (s *Server) Logins() *login.Authenticator { return s.logins }

// Activity returns the object that answers other nodes about this node's sessions.
func (s *Server) Activity() *activity.Cluster { return s.node.Activity() }

// Cluster returns the cluster as this node sees it.
func (s *Server) Cluster() *cluster.View { return s.node.Cluster() }

// acceptPause is how long the server waits after a failed Accept before it tries again.
const acceptPause = 50 * time.Millisecond

// Serve answers the clients that connect to l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return l.Close()
	}
	s.listeners[l] = struct{}{}
	stop := make(chan struct{})
	defer close(stop)
	s.running.Go(func() { s.watchClients(stop) })
	s.running.Go(func() { (&steward{server: s}).run(stop) })
	s.running.Go(func() { s.node.WatchPauses(stop) })
	s.running.Go(func() { s.node.WatchCatalog(stop, s.expelDropped) })
	s.mu.Unlock()
	for {
		tcp, err := l.Accept()
		switch {
		case err != nil && s.isStopping():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept clients on %v: %w", l.Addr(), err)
		case err != nil: // most likely out of file descriptors, which is temporary
			s.cfg.Logger.Warn("cannot accept a client", "error", err)
			time.Sleep(acceptPause)
			continue
		}
		conn := socket.New(tcp)
		s.remember(conn)
		pending := s.logins.Accept(conn)
		s.running.Go(func() {
			defer s.forget(conn)
			s.serveConn(conn, pending)
		})
	}
}

func (s *Server) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopping
}

func (s *Server) remember(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[conn] = struct{}{}
}

func (s *Server) forget(conn net.Conn) {
	conn.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, conn)
}

// register gives a session its process number.
func (s *Server) register(conv *conversation) error {
	var secret [4]byte
	if _, err := rand.Read(secret[:]); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return login.ErrStopping
	}
	for {
		s.lastPID = activity.NextPID(s.lastPID)
		if s.sessions[s.lastPID] == nil {
			break
		}
	}
	conv.SetPID(s.lastPID)
	conv.secret = int32(binary.BigEndian.Uint32(secret[:]))
	s.sessions[conv.PID()] = conv
	s.cfg.Metrics.Sessions.Store(int64(len(s.sessions)))
	return nil
}

func (s *Server) unregister(conv *conversation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, conv.PID())
	s.cfg.Metrics.Sessions.Store(int64(len(s.sessions)))
	s.checkDrained()
}

// checkDrained closes s.drained if the server is stopping and has no clients left. The caller holds s.mu.
func (s *Server) checkDrained() {
	if !s.stopping || len(s.sessions)+s.relayed > 0 {
		return
	}
	select {
	case <-s.drained:
	default:
		close(s.drained)
	}
}

// Shutdown ends all sessions. Sessions that are idle, or in a wait without a time limit, end at once. The others may
// finish their statement or transaction until ctx ends. Meanwhile new clients get 57P03, one of the few errors on
// which libpq tries its next host.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopping = true
	s.checkDrained()
	s.mu.Unlock()
	s.logins.Stop()
	for _, conv := range s.sessionsNow() {
		conv.Life().Leave()
	}
	s.running.Go(func() { s.node.Relays().End(login.Leave) })
	select {
	case <-s.drained:
	case <-ctx.Done():
		s.stopSessions()
	}
	err := s.close()
	s.running.Wait()
	return err
}

// stopSessions cancels the statements that still run. Appends in flight get half of lifecycle.EndTimeout to finish,
// whatever append_timeout says. Clients get the other half to read their errors.
func (s *Server) stopSessions() {
	for _, conv := range s.sessionsNow() {
		conv.Life().Stop()
	}
	s.running.Go(func() { s.node.Relays().End(login.Stop) })
	s.awaitDrained(lifecycle.EndTimeout / 2)
	for _, conv := range s.sessionsNow() {
		conv.Unlimited().End()
	}
	s.awaitDrained(lifecycle.EndTimeout / 2)
}

func (s *Server) awaitDrained(timeout time.Duration) {
	select {
	case <-s.drained:
	case <-time.After(timeout):
	}
}

// close closes the listeners and all connections.
func (s *Server) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for l := range s.listeners {
		errs = append(errs, l.Close())
	}
	clear(s.listeners)
	for conn := range s.conns {
		conn.Close()
	}
	return errors.Join(errs...)
}

// sessionWith returns the session with a process number, or nil.
func (s *Server) sessionWith(pid int32) *conversation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[pid]
}

// sessionsNow lists the sessions that currently exist.
func (s *Server) sessionsNow() []*conversation {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*conversation, 0, len(s.sessions))
	for _, conv := range s.sessions {
		list = append(list, conv)
	}
	return list
}
