// Package status answers questions about the state of replicas, writers and disks, on this node and on others. System
// views, health checks and the control plane use it. It changes nothing. docs/concepts.md explains the terms.
//
//	replicas.go       what each member of a stream says about its replica; start here
//	writer.go         the writer of a stream, as those answers show it; writer_watch.go follows it over time
//	standbys.go       the claims that wait behind it
//	reigns.go         its latest writers; losses.go says why their leases have expired
//	holders.go        the nodes on which a writer may be
//	holding.go        how much of its stream a replica holds; lag.go compares that with the other members
//	blocked.go        the replicas that wait for an earlier copy to be kept
//	disk.go           whether a disk syncs; space.go and sizes.go say how full it is, and with what
//
// A node that is down or hangs is a normal result: every question has a timeout, and returns the answers that it has.
//
// Callers use the field Status of engine.Engine, and most tests are in that package.
//
// To test it: go test ./engine/status ./engine
package status

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config is what an Inspector needs from the engine.
type Config struct {
	Self    replication.NodeID
	Node    *node.Node
	Storage node.Storage
	Peers   rpc.Peers[replication.NodeID]
	Clock   node.Clock
	Closing context.Context      // ends when the engine closes
	Timeout func() time.Duration // how long to wait for another node's answer

	// Newest returns the newest known configuration of a stream, at least the given one.
	Newest func(replication.StreamID, replication.Configuration) replication.Configuration
	// Ask sends a message to the members, and waits until a majority or all have answered, or until Timeout.
	Ask func(ctx context.Context, id replication.StreamID, config replication.Configuration, m replication.Message, all bool) node.Answers
	// Statuses is like Ask, but sends a Probe and takes its own timeout. It leaves out void replicas.
	Statuses func(ctx context.Context, id replication.StreamID, config replication.Configuration, all bool, within time.Duration) map[replication.NodeID]replication.Status
	// Links returns a channel that is closed when a link to another node comes up or goes down.
	Links func() <-chan struct{}
	// Serving describes this node's claim with the given nonce. It returns the zero Claim unless that claim serves.
	Serving func(id replication.StreamID, nonce uint64) Claim

	// Failure turns an error of this package into an error of the engine. Ended returns the engine's error for a
	// context that has ended.
	Failure func(op string, id replication.StreamID, err error) error
	Ended   func(ctx context.Context, op string, id replication.StreamID) error
}

// Claim holds the facts about a claim that only its own node knows.
type Claim struct {
	Term  replication.Term // the last term that it has won
	Since int64            // when it began to serve, in µs since 1970
	Latency
}

// Latency is how long the appends of a claim have taken in the last 30 to 60 seconds; zero if there were none.
type Latency struct{ Median, P99 time.Duration }

// ErrNoQuorum means that no majority of the members answers.
var ErrNoQuorum = errors.New("no quorum")

// Inspector asks the questions of one node, and answers those of the others. Any goroutine may call it.
type Inspector struct {
	cfg Config

	watches atomic.Int64 // how many WriterWatches are in Update
	losses  losses

	mu     sync.Mutex // guards spaces
	spaces map[replication.NodeID]spaceSeen
}

// New returns an Inspector.
func New(cfg Config) *Inspector {
	return &Inspector{cfg: cfg, spaces: make(map[replication.NodeID]spaceSeen)}
}

// Register makes mux answer the calls of other nodes' inspectors.
func (in *Inspector) Register(mux *rpc.Mux) {
	spaceCall.Handle(mux, rpc.Infallible(in.serveSpace))
	sizesCall.Handle(mux, rpc.Infallible(in.sizesHere))
	syncedCall.Handle(mux, rpc.Infallible(in.serveSynced))
	commitsCall.Handle(mux, rpc.Infallible(in.serveCommits))
	damageCall.Handle(mux, rpc.Infallible(in.damageHere))
	termCall.Handle(mux, rpc.Infallible(in.termHere))
	sinceCall.Handle(mux, rpc.Infallible(in.sinceHere))
	latencyCall.Handle(mux, rpc.Infallible(in.latencyHere))
	reignsCall.Handle(mux, rpc.Infallible(in.answerReigns))
	lossesCall.Handle(mux, rpc.Infallible(in.losses.of))
	restartWaitCall.Handle(mux, rpc.Infallible(in.restartWaitHere))
	standbysCall.Handle(mux, rpc.Infallible(in.standbysHere))
	versionCall.Handle(mux, rpc.Infallible(in.serveVersion))
}
