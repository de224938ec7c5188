package scrub

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config is what this package needs from the engine.
type Config struct {
	Self    replication.NodeID
	Node    *node.Node
	Storage node.Storage
	Peers   rpc.Peers[replication.NodeID]
	Clock   node.Clock
	Logger  *slog.Logger
	Closing context.Context // ends when the engine closes
	Timeout time.Duration   // the timeout of a call to another node

	ScrubBytes int64 // see engine.Config for these three
	ScrubEvery time.Duration
	RepairRate int

	// Failure turns an error of this package into an error of the engine. Ended returns the engine's error for a
	// context that has ended.
	Failure func(op string, id replication.StreamID, err error) error
	Ended   func(ctx context.Context, op string, id replication.StreamID) error
}

var (
	// ErrNoReplica means that this node has no replica of the stream.
	ErrNoReplica = errors.New("there is no replica")
	// ErrNoBorder means that Verify was asked for runs without entries.
	ErrNoBorder = errors.New("the border is 0")
)

// StartError is damage in the files that the node needs to start again.
type StartError struct{ Err error }

func (e *StartError) Error() string { return e.Err.Error() }

// Verifier checks the replicas of this node on request. Any goroutine may call it.
type Verifier struct {
	cfg        Config
	opened     time.Time
	startCheck startCheck
	turn       chan struct{} // held during a step of a verification, so that one replica is read at a time
	reading    sync.WaitGroup
	stepped    atomic.Int64 // the uptime at which a verification last read intact entries

	mu sync.Mutex // guards of, and the verifications in it
	of map[replication.StreamID]*verification
}

// NewVerifier returns a Verifier that has verified nothing yet.
func NewVerifier(cfg Config) *Verifier {
	return &Verifier{
		cfg: cfg, opened: time.Now(), turn: make(chan struct{}, 1), of: make(map[replication.StreamID]*verification),
	}
}

// Register makes mux answer the calls of other nodes' MembersVerified.
func (v *Verifier) Register(mux *rpc.Mux) {
	verifiedCall.Handle(mux, rpc.Infallible(v.serveVerified))
	verifyCall.Handle(mux, rpc.Infallible(v.serveVerify))
}

func (v *Verifier) uptime() time.Duration { return time.Since(v.opened) }
