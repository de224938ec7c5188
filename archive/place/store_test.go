package place

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// store is an S3 server in memory with one bucket, bkt, that can be made to misbehave.
type store struct {
	s3 http.Handler

	mu      sync.Mutex // guards the rest
	rule    rule
	notices []string
}

// A rule may answer a request itself, and then returns true.
type rule func(w http.ResponseWriter, r *http.Request) bool

func newStore(t *testing.T) *store {
	files := s3mem.New()
	must(t, files.CreateBucket("bkt"))
	return &store{s3: gofakes3.New(files).Server()}
}

func (s *store) follow(r rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rule = r
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	rule := s.rule
	s.mu.Unlock()
	if rule == nil || !rule(w, r) {
		s.s3.ServeHTTP(w, r)
	}
}

// begin executes a request, and sends its answer only up to n bytes of the body.
func (s *store) begin(w http.ResponseWriter, r *http.Request, n int) (complete bool) {
	answer := httptest.NewRecorder()
	s.s3.ServeHTTP(answer, r)
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	w.Write(answer.Body.Next(n))
	w.(http.Flusher).Flush()
	return answer.Body.Len() == 0
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code, message string) bool {
	io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	return true
}

// open opens a place over pipes, which work with the fake clock of synctest. Whatever host the endpoint has,
// requests go to this store, and none to the network.
func (s *store) open(t *testing.T, address, flag string) (Place, error) {
	e, err := findEndpoint(t.Context(), flag)
	if err != nil {
		return nil, err
	}
	l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: s}
	go server.Serve(l)
	transport := &http.Transport{DialContext: l.dial, DialTLSContext: l.dial, DisableCompression: true}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		server.Close()
	})
	e.config.HTTPClient = &http.Client{Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return openBucket(t.Context(), address, e, func(text string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.notices = append(s.notices, text)
	})
}

const loopback = "http://127.0.0.1:1"

func (s *store) place(t *testing.T) Place {
	t.Helper()
	p, err := s.open(t, "bkt/p", loopback)
	must(t, err)
	return p
}

// pipes is a listener for connections in memory.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) Close() error   { close(l.closed); return nil }
func (l *pipes) Addr() net.Addr { return &net.UnixAddr{} }
