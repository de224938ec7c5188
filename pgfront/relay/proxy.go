// Package relay serves the clients that ask for the database of another cluster. It owns both connections of such a
// client, and passes the bytes on unchanged:
//
//	client ── this node ── node of the other cluster
//	       StartupMessage, marked as relayed
//	       BackendKeyData: kept, for requests that come on other connections
//	       everything else
//
// The other node authenticates the client and has its session. So a relay knows neither statements nor transactions.
// To end a session gracefully, it sends the other node a login.Request. It only looks for the answers to CLAIM
// (claims.go). Start with Proxy.Serve.
//
// To test it: go test ./pgfront/relay
package relay

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/socket"
)

// Config configures a Proxy.
type Config struct {
	Remote Remote
	// If Certificates is not nil, connections to other clusters require TLS. With AcceptInsecure, the other node may
	// decline TLS.
	Certificates   *certs.Directory
	AcceptInsecure bool
}

// Remote knows the nodes of other clusters. *remote.Clusters implements it.
type Remote interface {
	Reach(ctx context.Context, name string) remote.Status
	NearestFirst([]state.Node) []state.Node
	NodeFailed(name string, node state.Node)
}

// Proxy has the relayed clients of one node. Any goroutine may call its methods.
type Proxy struct {
	cfg     Config
	running context.Context // is cancelled by the first call of End
	stop    context.CancelFunc

	mu     sync.Mutex // guards relays
	relays map[*relay]struct{}
}

// New returns a Proxy without clients.
func New(cfg Config) *Proxy {
	p := &Proxy{cfg: cfg, relays: make(map[*relay]struct{})}
	p.running, p.stop = context.WithCancel(context.Background())
	return p
}

// Serve takes a remote client to its cluster, and returns when the session there has ended.
func (p *Proxy) Serve(client *login.Client) {
	r := &relay{proxy: p, cluster: client.Database, client: client.Conn}
	p.add(r)
	defer p.remove(r)
	ahead := slices.Clone(client.Reader.Rest())
	client.Reader = nil // free the reader's buffer
	from, refusal := r.connect(&client.Startup)
	if refusal != nil {
		client.Refuse(refusal)
		return
	}
	r.run(from, ahead)
}

// Count returns how many clients are relayed to a cluster.
func (p *Proxy) Count(cluster string) (n int) {
	for _, r := range p.list() {
		if r.cluster == cluster {
			n++
		}
	}
	return n
}

// Sockets lists the connections to clients and to other clusters.
func (p *Proxy) Sockets() (conns []*socket.Conn) {
	for _, r := range p.list() {
		conns = append(conns, r.client)
		if node, _ := r.session(); node != nil {
			conns = append(conns, node)
		}
	}
	return conns
}

func (p *Proxy) add(r *relay) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relays[r] = struct{}{}
}

func (p *Proxy) remove(r *relay) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.relays, r)
}

func (p *Proxy) list() []*relay {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.relays))
}
