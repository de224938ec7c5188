package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/walle-log/walle/tools/rig/network"
)

// MaxHosts is an upper bound on the number of hosts in a site's network.
const MaxHosts = 32

// A Site owns a temporary directory, and the hosts and servers in it. Only one goroutine at a time may add to it.
type Site struct {
	Dir     string
	Network *network.Network // nil on loopback
	Clients *Host
	Keep    bool       // Close never removes the directory
	OnExit  func(Exit) // is told of each end of a server's process; set it before the first one starts

	hosts    int
	cleanUps []func() error
}

// Open makes a site below the given directory, which may be "". The site takes over the given network, or uses
// loopback if the network is nil.
func Open(parent string, w *network.Network) (_ *Site, err error) {
	s := &Site{Network: w, OnExit: func(Exit) {}}
	if w != nil {
		s.OnClose(w.Close)
	}
	if parent, err = filepath.Abs(cmp.Or(parent, os.TempDir())); err != nil {
		return nil, err
	}
	if s.Dir, err = os.MkdirTemp(parent, "walle-rig-"); err != nil {
		return nil, err
	}
	if s.Clients, err = s.NewHost(); err != nil {
		return nil, err
	}
	return s, os.Chmod(s.Dir, 0o755) // PostgreSQL may run as another user
}

// Use calls the given function with a site on loopback, and then closes the site. The context is cancelled if a server
// exits by itself.
func Use(ctx context.Context, parent string, work func(context.Context, *Site) error) error {
	s, err := Open(parent, nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.OnExit = func(e Exit) {
		if e.Err != nil {
			cancel(e.Err)
		}
	}
	err = work(ctx, s)
	return s.Close(cmp.Or(context.Cause(ctx), err))
}

// Path returns the path of a file in the site's directory.
func (s *Site) Path(name string) string { return filepath.Join(s.Dir, name) }

// OnClose registers a function that Close will call. Close calls these functions in reverse order.
func (s *Site) OnClose(f func() error) { s.cleanUps = append(s.cleanUps, f) }

// Close ends all servers. Its argument is the result of the work on the site, which Close returns together with its
// own errors. It keeps the directory if there is an error other than a cancellation, or if Keep is set.
func (s *Site) Close(outcome error) error {
	for _, f := range slices.Backward(s.cleanUps) {
		outcome = errors.Join(outcome, f())
	}
	if outcome != nil && !errors.Is(outcome, context.Canceled) {
		return fmt.Errorf("%w\nlogs and data are in %s", outcome, s.Dir)
	}
	if s.Keep {
		return outcome
	}
	return errors.Join(outcome, Remove(s.Dir))
}

// Remove removes a directory in which the children of a killed server may still be writing.
func Remove(dir string) error {
	return Retry(context.Background(), Patience, func(context.Context) error { return os.RemoveAll(dir) })
}

// Dial connects a client to an address.
func (s *Site) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return s.Clients.dial(ctx, addr)
}

// Get returns the body of an HTTP response, and an error unless its status is 200.
func (s *Site) Get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true, DialContext: s.Dial}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return body, err
}
