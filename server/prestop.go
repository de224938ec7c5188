package server

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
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
			http.Error(w, "another node is down, and a stream would lose its majority without this one",
				http.StatusServiceUnavailable)
			return
		}
	}
	fmt.Fprintln(w, "ok")
}

// isNeeded reports whether the catalog or a stream depends on this node because another one is down.
func (s *server) isNeeded(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, caughtUpTimeout)
	defer cancel()
	snapshot, self := s.catalog.Snapshot(), s.store.Identity().NodeID
	var (
		mu     sync.Mutex // guards down
		down   []replication.NodeID
		asking sync.WaitGroup
	)
	for _, n := range snapshot.Nodes() {
		asking.Go(func() {
			if n.ID != self && !s.engine.Status.Synced(ctx, n.ID) {
				mu.Lock()
				defer mu.Unlock()
				down = append(down, n.ID)
			}
		})
	}
	asking.Wait()
	for d := range snapshot.Logs() {
		if dependsOn(d.Config, self, down) {
			return true
		}
	}
	return dependsOn(snapshot.System(), self, down)
}

// dependsOn reports whether a stream has a majority only with a node, and would have one without it if none were down.
// Waiting cannot help a stream that has lost its majority already, or has too few replicas to spare one.
func dependsOn(c replication.Configuration, node replication.NodeID, down []replication.NodeID) bool {
	up := func(n replication.NodeID) bool { return !slices.Contains(down, n) }
	other := func(n replication.NodeID) bool { return n != node }
	return c.Majority(up) && c.Majority(other) && !c.Majority(func(n replication.NodeID) bool { return up(n) && other(n) })
}
