package login

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/query/pgerror"
)

// Config configures an Authenticator. All fields are required unless noted otherwise.
type Config struct {
	Catalog  Catalog
	Database string // the name by which clients know this cluster

	// Certificates are used for TLS. If the field is nil, clients connect without TLS. rule.go says who may log in.
	Certificates *certs.Directory
	// AcceptInsecure also admits the clients that a node without certificates would admit. It is for a cluster's
	// migration to TLS.
	AcceptInsecure bool
	// AdmitLocalWalle admits the role walle from a loopback address without authentication. It is for an operator who
	// has lost that role's password.
	AdmitLocalWalle bool
	// SetsPassword means that the node gives the role walle a password as soon as it can. Until then it admits no
	// unauthenticated client.
	SetsPassword bool

	MaxConnections int
	Reserved       int             // how many of MaxConnections are kept for superusers; may be 0
	Timeout        time.Duration   // the time limit for a login
	Turns          *turn.Scheduler // for TLS handshakes

	OnRequest func(Request)                    // returns when the request has been handled
	Audit     func(event string, about ...any) // writes a line of the audit trail
	Logger    *slog.Logger
}

// Catalog is what a login needs to know about the cluster, as this node sees it now.
type Catalog interface {
	// CaughtUp is closed once Roles includes everything from before the node's start.
	CaughtUp() <-chan struct{}
	Roles() *rights.State
	// IsBlank reports whether this node has never read the catalog.
	IsBlank() bool
	// Number identifies the cluster.
	Number() uint64
	// Cluster looks up a name from CREATE CLUSTER or ALTER CLUSTER. The result self is true if the name refers to this
	// cluster.
	Cluster(name string) (self, exists bool)
	ClusterNames() []string
}

// Authenticator logs in the clients of one node. Any goroutine may call its methods.
type Authenticator struct {
	cfg       Config
	started   time.Time
	slots     *slots
	backlog   pendingLimit
	perRole   roleCounts
	throttle  *throttle
	throttled atomic.Int64 // pending logins that the throttle holds up
	insecure  insecureClients
	empty     emptyPasswords

	mu       sync.Mutex // guards what follows
	stopping bool
	pending  map[*Pending]struct{}
}

// NewAuthenticator returns an Authenticator without clients.
func NewAuthenticator(cfg Config) *Authenticator {
	a := &Authenticator{
		cfg: cfg, started: time.Now(), slots: newSlots(cfg.MaxConnections, cfg.Reserved), throttle: newThrottle(),
		pending: make(map[*Pending]struct{}),
	}
	if cfg.Certificates != nil {
		a.backlog = newPendingLimit(cfg.MaxConnections - cfg.Reserved)
	}
	return a
}

// Accept registers a new connection. It blocks while too many logins are pending, so that further connections wait in
// the listener's queue. The caller must call Login, and must eventually close conn.
func (a *Authenticator) Accept(conn *socket.Conn) *Pending {
	a.backlog.enter()
	p := &Pending{auth: a, conn: conn, hasSlot: a.slots.takeOrOverflow()}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending[p] = struct{}{}
	return p
}

// endLogin records that a login has ended, whether it has succeeded or failed.
func (a *Authenticator) endLogin(p *Pending) {
	a.backlog.leave()
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pending, p)
}

// ErrStopping refuses a client while the node shuts down. Its SQLSTATE is one of the few on which libpq tries its
// next host.
var ErrStopping = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: "the database system is shutting down",
	Hint: "Connect to another node."}

// Stop fails the pending logins that are waiting for their clients, with ErrStopping. Cancel requests are still
// served afterwards.
func (a *Authenticator) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopping = true
	for p := range a.pending {
		_ = p.conn.SetReadDeadline(time.Unix(1, 0)) // the call fails if the client has gone
	}
}

func (a *Authenticator) isStopping() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stopping
}
