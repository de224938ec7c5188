package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/replication"
)

// servePreStop answers when this node can stop without costing a stream its majority, or with 503 after ?timeout.
// Kubernetes delays SIGTERM until then, which holds up a rollout that would stop this node while another is down.
func (s *server) servePreStop(w http.ResponseWriter, r *http.Request) {
	timeout, err := time.ParseDuration(r.URL.Query().Get("timeout"))
	switch {
	case err != nil:
		http.Error(w, "timeout must be a duration, as in /prestop?timeout=10m", http.StatusBadRequest)
	case awaitTurn(r.Context(), s.sql.front.Cluster().Health, s.store.Identity().NodeID, timeout):
		fmt.Fprintln(w, "ok")
	default:
		http.Error(w, "another node is down, stopping, full or damaged, and a stream would lose its majority without this one",
			http.StatusServiceUnavailable)
	}
}

// A request with a timeout below hookTimeout is only a question. It tells the others of no wish to stop, and takes a
// turn only if it had to wait. A script can thus ask each node of a cluster that is well, and gets 200 from all.
const hookTimeout = 2 * health.TurnTime

// awaitTurn reports whether the node may stop.
func awaitTurn(ctx context.Context, checker *health.Checker, self replication.NodeID, timeout time.Duration) bool {
	end := time.Now().Add(timeout)
	needed := func() bool { return isNeeded(checker.Members(ctx), self) || ctx.Err() != nil }
	switch {
	case timeout >= hookTimeout:
		defer checker.Departure.Wait()()
	case !needed():
		return true
	case time.Now().After(end):
		return false
	}
	for needed() || !checker.Departure.TakeTurn(needed) {
		pause := time.Second/2 + rand.N(time.Second/2) // two nodes that have kept each other from a turn must not meet again
		if time.Now().After(end) || !backoff.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// isNeeded reports whether the catalog or a stream depends on this node because another member does not work, or is about
// to stop. A stream whose appends have ended for lack of space may still depend on it for reads, and for the trim that
// frees the space. If the whole cluster wants to stop, no node waits for another.
func isNeeded(members health.Members, self replication.NodeID) bool {
	// Nothing counts on a slow node, but one late answer must not pass for a majority that is lost already.
	responds := func(n replication.NodeID) bool { return n == self || members.Responds(n) || members.IsSlow(n) }
	goes := func(n replication.NodeID) bool { return members.Goes(n) || members.IsSlow(n) }
	stays := func(n replication.NodeID) bool { return !members.Leaves(n) }
	goesOn := slices.ContainsFunc(members.Snapshot().Nodes(), func(n state.Node) bool {
		return responds(n.ID) && stays(n.ID)
	})
	for d := range members.Snapshot().Held(self) {
		works := func(n replication.NodeID) bool { return members.Works(n, d.ID) || members.IsSlow(n) }
		if (dependsOn(d.Config, self, works, goes) || dependsOn(d.Config, self, responds, goes)) &&
			(goesOn || slices.ContainsFunc(d.Config.Nodes(), stays)) {
			return true
		}
	}
	return false
}

// dependsOn reports whether a stream has a majority, has none without a node and those that go, and would have one
// without the node if all were up. Waiting cannot help a stream that has lost its majority already, or has too few
// replicas to spare one.
func dependsOn(c replication.Configuration, node replication.NodeID, up, goes func(replication.NodeID) bool) bool {
	other := func(n replication.NodeID) bool { return n != node }
	remains := func(n replication.NodeID) bool { return up(n) && other(n) && !goes(n) }
	return c.Majority(up) && c.Majority(other) && !c.Majority(remains)
}
