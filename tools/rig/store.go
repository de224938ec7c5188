package rig

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/seaweedfs"
)

// StoreLatency is what a request to a cloud's object store takes on an ordinary day.
const StoreLatency = 100 * time.Millisecond

// A Store is an S3 server. Nodes reach it through a proxy on the clients' host, so faults of the links to that host
// affect the store too.
type Store struct {
	Server  *seaweedfs.Server
	Proxy   *seaweedfs.Proxy
	latency time.Duration
}

// StartStore starts a store that adds a latency to each request. It needs SeaweedFS.
func (s *Site) StartStore(ctx context.Context, latency time.Duration) (*Store, error) {
	server, err := seaweedfs.Open(ctx, s.Path("store"))
	if err != nil {
		return nil, err
	}
	s.OnClose(server.Close)
	l, err := s.Clients.listen(proxyPort)
	if err != nil {
		return nil, err
	}
	st := &Store{server, server.Proxy(l), latency}
	s.OnClose(st.Proxy.Close)
	st.Impose(seaweedfs.Fault{})
	return st, nil
}

// Impose applies a fault to each new request, until lift is called or another fault is imposed.
func (s *Store) Impose(f seaweedfs.Fault) (lift func()) {
	f.Delay += s.latency
	s.Proxy.Impose(f)
	return func() { s.Impose(seaweedfs.Fault{}) }
}
