package supervisor

import (
	"encoding/json"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/size"
)

// ServeHTTP answers the checks of load balancers, under the paths that Patroni uses, and Prometheus.
// It changes nothing.
func (s *status) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/metrics" {
		promhttp.HandlerFor(s.metrics(), promhttp.HandlerOpts{}).ServeHTTP(w, r)
		return
	}
	self := s.report()
	self.Warnings, self.Settings = nil, nil // they name roles and files, and anyone may ask
	primary, standby := self.Role == roster.Primary, self.Role == roster.Standby
	if r.URL.Query().Has("stale") {
		standby = s.answersReads()
	}
	if text := r.URL.Query().Get("lag"); text != "" {
		limit, ok := size.Parse(text)
		if !ok && text != "0" {
			http.Error(w, "lag must be a size, such as 16MB", http.StatusBadRequest)
			return
		}
		standby = standby && self.Lag <= int64(limit)
	}
	var passed bool
	switch r.URL.Path {
	case "/", "/primary", "/read-write", "/leader":
		passed = primary
	case "/replica":
		passed = standby
	case "/read-only", "/health", "/readiness":
		passed = primary || standby
	case "/liveness":
		passed = true
	default:
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if !passed {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(self)
}
