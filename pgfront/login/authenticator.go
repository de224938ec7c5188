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

// Config is what an Authenticator is made of. All fields are required, unless they say otherwise.
type Config struct {
	Catalog  Catalog
	Database string // this cluster's name to clients

	// Certificates are for TLS. Nil: clients connect without TLS. rule.go says who may log in.
	Certificates *certs.Directory
	// AcceptInsecure also admits the clients that a node without certificates would, while a cluster changes to TLS.
	AcceptInsecure bool
	// AdmitLocalWalle admits walle from loopback without a proof, for an operator who has lost its password.
	AdmitLocalWalle bool
	// SetsPassword: the node gives walle a password as soon as it can, and admits nobody without a proof meanwhile.
	SetsPassword bool

	MaxConnections int
	Reserved       int             // of MaxConnections, for superusers; may be 0
	Timeout        time.Duration   // for a login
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
	// Cluster looks up a name from CREATE CLUSTER or ALTER CLUSTER. self is true if it names this cluster.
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

// Accept counts a new connection. It blocks while too many are pending, so that further ones wait in the listener's
// queue. The caller must call Login, and closes conn in the end.
func (a *Authenticator) Accept(conn *socket.Conn) *Pending {
	a.backlog.enter()
	p := &Pending{auth: a, conn: conn, hasSlot: a.slots.takeOrOverflow()}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending[p] = struct{}{}
	return p
}

// endLogin notes that a login has ended, one way or the other.
func (a *Authenticator) endLogin(p *Pending) {
	a.backlog.leave()
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pending, p)
}

// ErrStopping refuses a client of a node that shuts down. With several hosts libpq tries the next one on this code,
// which it does on few others.
var ErrStopping = &pgerror.Error{Code: pgerrcode.CannotConnectNow, Message: "the database system is shutting down",
	Hint: "Connect to another node."}

// Stop makes the logins that wait for their clients fail with ErrStopping. Requests are still served afterwards.
func (a *Authenticator) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopping = true
	for p := range a.pending {
		_ = p.conn.SetReadDeadline(time.Unix(1, 0)) // it fails if the client has gone
	}
}

func (a *Authenticator) isStopping() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stopping
}
