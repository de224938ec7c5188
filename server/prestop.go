package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// servePreStop answers when this node can stop without costing a stream its majority, or with 503 after ?timeout.
// Kubernetes delays SIGTERM until then, which holds up a rollout that would stop this node while another is down.
func (s *server) servePreStop(w http.ResponseWriter, r *http.Request) {
	timeout, err := time.ParseDuration(r.URL.Query().Get("timeout"))
	if err != nil {
		http.Error(w, "timeout must be a duration, as in /prestop?timeout=10m", http.StatusBadRequest)
		return
	}
	for end := time.Now().Add(timeout); s.isNeeded(r.Context()); {
		if time.Now().After(end) || !backoff.Sleep(r.Context(), time.Second) {
			http.Error(w, "another node is down, full or damaged, and a stream would lose its majority without this one",
				http.StatusServiceUnavailable)
			return
		}
	}
	fmt.Fprintln(w, "ok")
}

// isNeeded reports whether the catalog or a stream depends on this node because another member does not work. A stream whose
// appends have ended for lack of space may still depend on it for reads, and for the trim that frees the space.
func (s *server) isNeeded(ctx context.Context) bool {
	members, self := s.sql.front.Cluster().Health.Members(ctx), s.store.Identity().NodeID
	responds := func(n replication.NodeID) bool { return n == self || members.Responds(n) }
	for d := range members.Snapshot().Held(self) {
		works := func(n replication.NodeID) bool { return members.Works(n, d.ID) }
		if dependsOn(d.Config, self, works) || dependsOn(d.Config, self, responds) {
			return true
		}
	}
	return false
}

// dependsOn reports whether a stream has a majority only with a node, and would have one without it if all were up.
// Waiting cannot help a stream that has lost its majority already, or has too few replicas to spare one.
func dependsOn(c replication.Configuration, node replication.NodeID, up func(replication.NodeID) bool) bool {
	other := func(n replication.NodeID) bool { return n != node }
	return c.Majority(up) && c.Majority(other) && !c.Majority(func(n replication.NodeID) bool { return up(n) && other(n) })
}
