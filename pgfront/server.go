package pgfront

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control/overdraft"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/relay"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Config is what a server is made of. Catalog, Remote, Quotas, Engine, Archive, Peers, Node and Version are
// required.
type Config struct {
	Catalog *catalog.Catalog
	Remote  *remote.Clusters
	Purger  *purge.Purger
	Quotas  *quota.Keeper
	Engine  *engine.Engine
	Archive *archive.Service
	Keys    *keys.Index // nil: look-ups by key scan
	// Sequencer appends to shared streams.
	Sequencer *sequencer.Service
	Node      string // this node's name
	Version   string // of this program

	// Certificates are for TLS. Nil: clients connect without TLS, and need a password only if their role has one.
	Certificates *certs.Directory
	// AcceptInsecure lets clients in that come without TLS or a valid certificate, while a cluster changes to TLS.
	AcceptInsecure bool

	// Alive reports whether a node is this one or connected to it, for
	// walle.nodes. Nil: all are.
	Alive func(replication.NodeID) bool
	// IsCutOff reports whether this node reaches no majority at all: see package cutoff. Nil: never.
	IsCutOff func() bool

	Peers catalog.Peers // calls other nodes about their sessions

	Metrics *metrics.Meters // nil: the server has its own

	Audit bool // writes the audit trail to Logger
	// SlowStatement is the default of log_min_duration_statement; 0 logs nothing.
	SlowStatement time.Duration

	DataDirectory string // as SHOW says it
	Address       string // where clients connect, as SHOW port says it

	Database       string          // the cluster's name to clients; "": walle
	MaxConnections int             // 0: 2000
	Reserved       int             // of these, for the user postgres
	StartupTimeout time.Duration   // for a client to send its user name; 0: 1 min
	QueryMemory    int64           // bytes of heap beyond which statements fail that keep rows; 0 is 2 GiB
	HeapPadding    int64           // bytes of the heap that take no memory, and so do not count for QueryMemory
	Processors     float64         // that statements share with appends; 0 is all that the process may use
	MessageMemory  int64           // bytes that large messages can always borrow; 0 is half of QueryMemory
	CacheBytes     int             // limit of the cache of parsed texts, and of a statement whose plan is cached; 0 is 64 MiB
	Temp           *tempfile.Space // for what statements have no memory for; nil: they fail with 53200
	ReleaseTimeout time.Duration   // for giving back the streams of a session that ends; 0: 5 s
	Logger         *slog.Logger

	// NoteSockets is told by how many bytes the memory of the sockets has grown or shrunk. It may be nil.
	NoteSockets func(more int64)

	FoundsAlone bool // see health.Config
	ForTests    bool // see cluster.View
	Loopback    bool // only this machine can reach the node

}

func (c *Config) complete() error {
	if c.Catalog == nil || c.Remote == nil || c.Quotas == nil || c.Engine == nil || c.Archive == nil || c.Peers == nil || c.Node == "" || c.Version == "" {
		return errors.New("pgfront: Catalog, Remote, Quotas, Engine, Peers, Node and Version are required")
	}
	if c.Database == "" {
		c.Database = "walle"
	}
	if c.MaxConnections == 0 {
		c.MaxConnections = 2000
	}
	if c.StartupTimeout == 0 {
		c.StartupTimeout = time.Minute
	}
	if c.QueryMemory == 0 {
		c.QueryMemory = 2 << 30
	}
	if c.Processors == 0 {
		c.Processors = float64(runtime.GOMAXPROCS(0))
	}
	if c.MessageMemory == 0 {
		c.MessageMemory = c.QueryMemory / 2
	}
	if c.CacheBytes == 0 {
		c.CacheBytes = 64 << 20
	}
	if c.ReleaseTimeout == 0 {
		c.ReleaseTimeout = 5 * time.Second
	}
	if c.Alive == nil {
		c.Alive = func(replication.NodeID) bool { return true }
	}
	if c.IsCutOff == nil {
		c.IsCutOff = func() bool { return false }
	}
	if c.Metrics == nil {
		c.Metrics = metrics.New()
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// cachedTexts limits the cache of parsed texts, which all sessions share.
const cachedTexts = 4096

// Server answers clients. Serve may be called for several listeners.
type Server struct {
	cfg       Config
	cluster   *cluster.View
	kinds     statementTable
	cache     *sql.Cache
	started   time.Time
	settings  *settings.Table
	memory    *memory.Limit // of all statements
	turns     *turn.Scheduler
	scans     pgcatalog.ScanCounts
	logins    *login.Authenticator
	shares    roleShares
	relays    *relay.Proxy
	activity  *activity.Cluster
	overdraft *overdraft.Ledger
	access    *access.Node

	reading  *reading.Node
	watchers claimWatchers
	pauses   pauses

	slowAppends chan struct{} // see meter.appended

	running sync.WaitGroup // connections
	drained chan struct{}  // closed once the server stops and has no session

	mu        sync.Mutex // guards what follows
	stopping  bool
	listeners map[net.Listener]struct{}
	sessions  map[int32]*session // by process number
	relayed   int                // clients that are in relays.Serve
	conns     map[net.Conn]struct{}
	lastPID   int32
}

// New makes a server that does not listen yet.
func New(c Config) (*Server, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	if err := sql.CheckStack(); err != nil {
		return nil, err
	}
	s := &Server{
		cfg: c, started: time.Now(), memory: memory.NewLimit(c.QueryMemory, c.MessageMemory),
		turns:     turn.NewScheduler(c.Processors, c.Engine.Appending),
		overdraft: newOverdraft(c),
		listeners: make(map[net.Listener]struct{}),
		sessions:  make(map[int32]*session), conns: make(map[net.Conn]struct{}), drained: make(chan struct{}),
	}
	s.memory.Padding = c.HeapPadding
	s.cluster = &cluster.View{
		Catalog: c.Catalog, Remote: c.Remote, Quotas: c.Quotas, Engine: c.Engine, Archive: c.Archive,
		Node: c.Node, Database: c.Database, Alive: c.Alive, ForTests: c.ForTests, Sequencer: c.Sequencer, Purger: c.Purger,
	}
	s.cluster.Dispatch = &dispatch.Service{Catalog: c.Catalog, Engine: c.Engine, Sequencer: c.Sequencer}
	s.cluster.Usage = &usage.Cluster{Self: c.Node, Local: usage.NewLedger(), Peers: c.Peers}
	s.cluster.Indexes = openIndexes(s)
	c.Quotas.MeasureIndexes(s.cluster.Indexes.Sizes)
	s.access, s.reading = access.NewNode(s.cfg.Catalog), newReadingNode(s)
	s.cluster.Health = health.NewChecker(health.Config{
		Catalog: c.Catalog, Engine: c.Engine, Peers: c.Peers, Node: c.Node, Alive: c.Alive,
		Certificates: c.Certificates, Sessions: c.Metrics.Sessions.Load, SessionsLimit: int64(c.MaxConnections),
		FoundsAlone: c.FoundsAlone, TestNode: c.ForTests && !c.Loopback, Archive: &c.Archive.Findings, Queues: s.cluster.Dispatch,
		AcceptsInsecure: c.AcceptInsecure, Unwritable: c.Keys.Unwritable,
		Quotas: c.Quotas, Load: health.Load{Demands: s.turns.Demands, Totals: s.cluster.Usage.Local.Totals, Running: s.runningTimes},
	})
	s.cluster.History = &metrics.History{Node: c.Node, Peers: c.Peers}
	s.slowAppends = make(chan struct{}, maxSlowAppends)
	s.scans.Exists = func(oid pgcatalog.OID) bool {
		_, ok := streamOfOID(c.Catalog.Snapshot(), oid)
		return ok
	}
	s.kinds = newStatementTable()
	s.logins = login.NewAuthenticator(login.Config{
		Catalog: loginCatalog{c.Catalog}, Database: c.Database,
		Certificates: c.Certificates, AcceptInsecure: c.AcceptInsecure,
		MaxConnections: c.MaxConnections, Reserved: c.Reserved, Timeout: c.StartupTimeout, Turns: s.turns,
		OnRequest: s.serveRequest, Audit: s.audit, Logger: c.Logger,
	})
	s.activity = &activity.Cluster{Self: c.Node, Local: localSessions{s}, Peers: c.Peers}
	s.lastPID = activity.AnyPID(c.Node)
	s.relays = relay.New(relay.Config{Remote: c.Remote, Certificates: c.Certificates, AcceptInsecure: c.AcceptInsecure})
	s.cache = sql.NewCache(sql.CacheLimits{Entries: cachedTexts, Bytes: c.CacheBytes}, s.kinds.grammar()...)
	s.shares.byRole = make(map[rights.OID]*roleShare)
	peers := s.memory.NewRole(func() memory.Quota { return memory.Quota{Bytes: -1} })
	c.Engine.LendToPeers(&pageLender{peers.NewAccount(), memory.Serve})
	s.settings = settings.NewTable(settings.Node{Name: c.Node, Version: c.Version, DataDirectory: c.DataDirectory,
		Address: c.Address, TLS: c.Certificates != nil, MaxConnections: c.MaxConnections, Reserved: c.Reserved,
		SlowStatement: c.SlowStatement, Cluster: c.Catalog.Number()})
	return s, nil
}

// Logins returns what authenticates the clients of this node.
func (s *Server) Logins() *login.Authenticator { return s.logins }

// Activity returns what answers other nodes about the sessions of this one.
func (s *Server) Activity() *activity.Cluster { return s.activity }

// Cluster returns the cluster as this node sees it.
func (s *Server) Cluster() *cluster.View { return s.cluster }

// acceptPause is how long not to accept clients after a failure.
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
	s.running.Go(func() { s.pauses.watch(stop) })
	s.running.Go(func() { s.watchCatalog(stop) })
	s.mu.Unlock()
	for {
		tcp, err := l.Accept()
		switch {
		case err != nil && s.isStopping():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept clients on %v: %w", l.Addr(), err)
		case err != nil: // out of file descriptors, most likely: it passes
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
func (s *Server) register(session *session) error {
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
	session.pid, session.secret = s.lastPID, int32(binary.BigEndian.Uint32(secret[:]))
	s.sessions[session.pid] = session
	s.cfg.Metrics.Sessions.Store(int64(len(s.sessions)))
	return nil
}

func (s *Server) unregister(session *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, session.pid)
	s.cfg.Metrics.Sessions.Store(int64(len(s.sessions)))
	s.checkDrained()
}

// checkDrained closes drained when that is so. The caller holds s.mu.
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

// endTimeout is how long sessions may take to end once their statements are cancelled.
const endTimeout = 2 * time.Second

// Shutdown ends all sessions: at once those that have nothing under way, or wait
// without a limit; others after their statement or transaction, for which they have
// until ctx ends. Up to then new clients get 57P03: with several hosts libpq then
// tries the next one, which it does on few other errors.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopping = true
	s.checkDrained()
	s.mu.Unlock()
	s.logins.Stop()
	for _, session := range s.sessionsNow() {
		session.life.leave()
	}
	s.running.Go(func() { s.relays.End(login.Leave) })
	select {
	case <-s.drained:
	case <-ctx.Done():
		s.stopSessions()
	}
	err := s.close()
	s.running.Wait()
	return err
}

// stopSessions cancels what still runs. Appends in flight get half of endTimeout more, whatever append_timeout says,
// and clients get the other half to read their errors.
func (s *Server) stopSessions() {
	for _, session := range s.sessionsNow() {
		session.life.stop()
	}
	s.running.Go(func() { s.relays.End(login.Stop) })
	s.awaitDrained(endTimeout / 2)
	for _, session := range s.sessionsNow() {
		session.unlimited.end()
	}
	s.awaitDrained(endTimeout / 2)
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
func (s *Server) sessionWith(pid int32) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[pid]
}

// sessionsNow lists the sessions that there are.
func (s *Server) sessionsNow() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*session, 0, len(s.sessions))
	for _, session := range s.sessions {
		list = append(list, session)
	}
	return list
}
