package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/internal/connlimit"
)

// httpServer serves /healthz, /readyz and /prestop to everybody, and /metrics and the profiles of /debug/pprof/ to
// those who may monitor the cluster.
type httpServer struct {
	server  *http.Server
	running sync.WaitGroup
}

// serveHTTP is the last step of a start, so that /healthz answers only when the node
// serves clients.
func (s *server) serveHTTP(context.Context) error {
	if s.cfg.HTTP == "" {
		return nil
	}
	tcp, err := net.Listen("tcp", s.cfg.HTTP)
	if err != nil {
		return fmt.Errorf("listen for HTTP at --http %s: %w", s.cfg.HTTP, err)
	}
	limited := connlimit.New(tcp, s.files.perPort)
	listener := withTLS(limited, s.certificates(), s.cfg.AcceptInsecure)
	mux := http.NewServeMux()
	handle := func(pattern string, h http.Handler) { mux.Handle(pattern, s.forMonitors(h)) }
	handle("/metrics", promhttp.HandlerFor(s.metrics(), promhttp.HandlerOpts{}))
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		check := s.ready
		if r.URL.Query().Has("caught_up") {
			check = s.caughtUp
		} else if r.URL.Query().Has("regional") {
			check = s.readyInRegion
		}
		if err := check(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("/prestop", s.servePreStop)
	serveProfiles(handle)
	s.http = &httpServer{server: &http.Server{
		Handler: mux, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ConnState: func(conn net.Conn, state http.ConnState) {
			switch state {
			case http.StateActive:
				limited.NoteBusy(conn.RemoteAddr())
			case http.StateIdle:
				limited.NoteIdle(conn.RemoteAddr())
			}
		},
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // failed TLS handshakes are logged here
	}}
	s.http.running.Go(func() {
		if err := s.http.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("the HTTP server has stopped", "error", err)
		}
	})
	return nil
}

// withTLS wraps l so that it accepts TLS. It returns l unchanged if dir is nil.
func withTLS(l net.Listener, dir *certs.Directory, acceptInsecure bool) net.Listener {
	switch {
	case dir == nil:
		return l
	case acceptInsecure:
		return dir.ServeEither(l, "http/1.1")
	}
	return dir.ServeTLS(l, "http/1.1")
}

func (h *httpServer) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := h.server.Shutdown(ctx)
	if err != nil {
		err = h.server.Close()
	}
	h.running.Wait()
	return err
}
