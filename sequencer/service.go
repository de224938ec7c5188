package sequencer

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// Config configures a Service. The fields up to Random are required.
type Config struct {
	Self    replication.NodeID
	Engine  *engine.Engine
	Catalog *catalog.Catalog
	Keys    *keys.Index
	Peers   Peers
	// Dispatch starts the Dispatcher of a consumer with workers. ctx ends with its sequencer.
	Dispatch func(ctx context.Context, seat Seat) (Dispatcher, error)
	Random   func() uint64
	Logger   *slog.Logger

	PipeBytes  int // limit of this node's unanswered requests for one stream; 0 is 8 MiB
	CacheBytes int // CacheBytes limits the key caches of all of this node's sequencers together; 0 is 32 MiB
	// WorkBytes limits the memory for the keys of all large batches that are being decided; 0 is 128 MiB.
	WorkBytes int
	IdleAfter time.Duration // a sequencer without requests or steady reads ends after this time; 0 is 30 s
	Steady    Steady        // when a sequencer moves; the zero value means 16 events over half a second
}

// Peers opens pipes to other nodes, where they are passed to Service.Serve.
type Peers interface {
	Pipe(ctx context.Context, to replication.NodeID) (grpcnet.Pipe, error)
	// Responsive reports whether a node has answered in the last two seconds.
	Responsive(replication.NodeID) bool
}

// Service is the entry point of this package on one node. It has two jobs. For each shared stream to which the node's
// sessions append, it runs a sender, which gets their requests to the stream's sequencer. For each shared stream
// whose claim the node holds, it runs that sequencer.
//
// For example, a client of node B inserts a row into a table whose sequencer is on node A. The client's Session
// passes the request to B's sender for the table. The sender forwards the request through a pipe, which A's Service
// accepts in Serve and attaches to its sequencer. If the table has no sequencer yet, the first pipe starts one.
//
// Senders and sequencers are created on demand, and end when their stream is no longer in use, so an idle table costs
// neither goroutines nor lease renewals. A Service is safe for concurrent use.
type Service struct {
	Readers *Readers

	cfg      Config
	process  uint64        // a random id that distinguishes this process's pipes from those before a restart
	pipes    atomic.Uint64 // how many pipes it has opened
	sessions atomic.Uint64 // the last number of a Session or a Block
	memory   *keyMemory
	closing  context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup

	positions keptPositions

	// mu guards the fields below, and is held while closing is canceled. No other lock is taken while it is held.
	mu         sync.Mutex
	senders    map[replication.StreamID]*sender
	sequencers map[replication.StreamID]*sequencer
}

// Open returns a Service. Close it after the sessions, and before the index, the catalog and the network.
func Open(cfg Config) *Service {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.PipeBytes = cmp.Or(cfg.PipeBytes, 8<<20)
	cfg.CacheBytes = cmp.Or(cfg.CacheBytes, 32<<20)
	cfg.WorkBytes = cmp.Or(cfg.WorkBytes, 128<<20)
	cfg.IdleAfter = cmp.Or(cfg.IdleAfter, 30*time.Second)
	cfg.Steady = cmp.Or(cfg.Steady, Steady{Count: 16, For: time.Second / 2})
	s := &Service{
		cfg: cfg, process: cfg.Random(), memory: newKeyMemory(cfg),
		senders: make(map[replication.StreamID]*sender), sequencers: make(map[replication.StreamID]*sequencer),
	}
	s.Readers = &Readers{service: s, byStream: make(map[replication.StreamID]*readership)}
	s.closing, s.stop = context.WithCancel(context.Background())
	s.running.Go(s.followCatalog)
	return s
}

// reviewPause is how long followCatalog pauses after a pass. It is multiplied by the number of sequencers that the
// pass has reviewed.
const reviewPause = 10 * time.Microsecond

// followCatalog stops the sequencers that a change of the catalog has made ineligible. If each of them watched the
// catalog itself, every change would wake thousands of goroutines. The pauses only delay a handover: a sequencer also
// looks at the catalog before each batch, and when it begins to serve.
func (s *Service) followCatalog() {
	for {
		changed := s.cfg.Catalog.Watch()
		s.mu.Lock()
		all := slices.Collect(maps.Values(s.sequencers))
		s.mu.Unlock()
		// Sort, so that simulated runs are repeatable.
		slices.SortFunc(all, func(a, b *sequencer) int { return cmp.Compare(a.stream, b.stream) })
		for _, q := range all {
			q.review()
		}
		backoff.Sleep(s.closing, time.Duration(len(all))*reviewPause)
		select {
		case <-changed:
		case <-s.closing.Done():
			return
		}
	}
}

// Close hands this node's streams over: its sequencers finish what they have taken, and release their claims. Requests
// of this node's own sessions fail.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
}

// enter registers work that Close has to wait for. The caller must call s.running.Done when the work ends. enter
// returns false if Close has begun.
func (s *Service) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Err() != nil {
		return false
	}
	s.running.Add(1)
	return true
}

// sender returns the sender of a stream.
func (s *Service) sender(id replication.StreamID) (*sender, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.senders[id]; d != nil {
		return d, nil
	}
	switch desc, ok := s.cfg.Catalog.Snapshot().StreamByID(id); {
	case !ok:
		return nil, refusal(engine.KindNoStream, "It has been dropped.")
	case !desc.Sequenced():
		return nil, refusal(engine.KindInvalid, "The stream is not shared.")
	}
	s.senders[id] = &sender{service: s, stream: id, wake: make(chan struct{}, 1), ring: func() {}}
	return s.senders[id], nil
}

// sequencer returns this node's sequencer of a stream, and starts one if there is none. It returns nil after Close.
func (s *Service) sequencer(id replication.StreamID) *sequencer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Err() != nil {
		return nil
	}
	if s.sequencers[id] == nil {
		q := newSequencer(s, id)
		s.sequencers[id] = q
		s.running.Go(func() {
			q.run()
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.sequencers, id)
		})
	}
	return s.sequencers[id]
}

// existingSequencer returns this node's sequencer of a stream, or nil.
func (s *Service) existingSequencer(id replication.StreamID) *sequencer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sequencers[id]
}

// nameOf returns the name of a node, for error messages.
func (s *Service) nameOf(id replication.NodeID) string {
	n, _ := s.cfg.Catalog.Snapshot().NodeByID(id)
	return n.Name
}

// signal wakes the goroutine that waits for c, which has a capacity of 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
