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

// servePreStop answers as soon as this node can stop without costing a stream its majority. If the time in the
// request's parameter "timeout" passes first, it answers with status 503. Kubernetes delays SIGTERM until the answer
// arrives. That holds up a rollout that would stop this node while another is down.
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

// hookTimeout separates a real pre-stop hook from a mere query. A request with a shorter timeout does not tell the
// other nodes that this node wants to stop, and it takes a turn to stop (see health.TurnTime) only if it had to wait.
// A script can therefore ask each node of a healthy cluster, and get 200 from all of them.
const hookTimeout = 2 * health.TurnTime

// awaitTurn waits up to timeout until the node may stop, and reports whether it may.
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
		// The pause is random, so that two nodes that blocked each other's turn do not collide again.
		pause := time.Second/2 + rand.N(time.Second/2)
		if time.Now().After(end) || !backoff.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// isNeeded reports whether the catalog or a stream depends on this node, because another member is not working or is
// about to stop. A stream that refuses appends for lack of space may still need this node for reads, and for the trim
// that frees space. If all nodes of the cluster want to stop, no node waits for another.
func isNeeded(members health.Members, self replication.NodeID) bool {
	// A slow node counts as up, so that one late answer does not look like a majority that is already lost. It also
	// counts as going away, so that no stream relies on it.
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

// dependsOn reports whether a stream's majority depends on node. That is the case if the stream has a majority now,
// and would lose it without node and the nodes that are about to go. It returns false where waiting cannot help: if
// the majority is already lost, or if the stream has too few replicas ever to spare one.
func dependsOn(c replication.Configuration, node replication.NodeID, up, goes func(replication.NodeID) bool) bool {
	other := func(n replication.NodeID) bool { return n != node }
	remains := func(n replication.NodeID) bool { return up(n) && other(n) && !goes(n) }
	return c.Majority(up) && c.Majority(other) && !c.Majority(remains)
}
