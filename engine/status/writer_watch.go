package status

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// WriterWatch tracks which client is the writer of a stream. It reports a claim as the writer once a majority follows
// that claim, and until no majority can hold its lease any more. So the result does not change for a claim that waits
// or fails, for a rise (the writer moves to a higher term), or in the moment between two attempts of a program. One
// goroutine at a time uses a WriterWatch.
//
// The watch asks the members when the state of a replica has changed, when the lease may have expired, and otherwise
// once every watchRest. While the watched replicas could miss a change, it asks once every watchPauseMax. That is so
// if the replica on this node may be cut off, and while there is no writer, since a lapsed lease may become valid
// again.
type WriterWatch struct {
	inspector *Inspector
	stream    replication.StreamID

	followed replication.Status // the writer's status when a majority first followed it; zero if none
	until    replication.Time   // when its lease expires unless it is renewed
	doubts   int                // how many calls of look in a row have decided nothing
	pause    backoff.Delay      // pause starts short, because a change reaches the replicas one after another
	versions map[replication.NodeID]uint64

	// inStep says that the watched replicas agree with the majority, so a release or a claim will change their state.
	inStep    bool
	links     <-chan struct{}  // closed when a link has changed
	waryUntil replication.Time // the watch does not rest before then, since a link has changed
}

const (
	watchPauseMin = 5 * time.Millisecond
	watchPauseMax = time.Second
	watchRest     = 10 * time.Second
	// watchOverdue is the pause while a lease should have expired, and the members do not agree on that yet.
	watchOverdue = 20 * time.Millisecond
	// The pauses grow with every watchCrowd watches on a node. Otherwise, if a thousand streams lose their writers in
	// an overload, the polls for them would keep that overload going.
	watchCrowd = 100
	// watchDoubts is the number of undecided looks after which the watch waits for all members, because the majority
	// that answers first may include a member that is behind.
	watchDoubts = 4
)

// WatchWriter returns a watch that knows the present writer, or an error if no majority answers.
func (in *Inspector) WatchWriter(
	ctx context.Context, id replication.StreamID, config replication.Configuration,
) (*WriterWatch, error) {
	w := &WriterWatch{
		inspector: in, stream: id, pause: backoff.Delay{Min: watchPauseMin, Max: watchPauseMax},
		versions: make(map[replication.NodeID]uint64), links: in.cfg.Links(),
	}
	for began := time.Now(); ; w.pause.Wait(ctx) {
		answered := w.look(ctx, config)
		switch {
		case ctx.Err() != nil || in.cfg.Closing.Err() != nil:
			return nil, in.cfg.Ended(ctx, "listen", id)
		case answered && (w.doubts == 0 || w.doubts > watchDoubts): // else a writer may be about to complete a rise
			return w, nil
		case !answered && time.Since(began) >= in.cfg.Timeout():
			return nil, in.cfg.Failure("listen", id, ErrNoQuorum)
		}
	}
}

// Writer returns the writer as it was when the watch found it; the zero Writer if there is none.
func (w *WriterWatch) Writer() Writer { return writerOf(w.followed, w.followed.Promised) }

// Update waits until the writer may have changed, at most for watchRest, and then asks the members who the writer is.
func (w *WriterWatch) Update(ctx context.Context, config replication.Configuration) error {
	in, pause := w.inspector, w.pause.Next()
	if w.inStep {
		pause = watchPauseMax
	}
	pause = min(pause*time.Duration(1+in.watches.Add(1)/watchCrowd), watchRest)
	defer in.watches.Add(-1)
	if !w.followed.Claim.IsZero() {
		if w.inStep && in.cfg.Clock.Now() >= w.waryUntil {
			pause = watchRest
		}
		pause = min(pause, max(w.until.Sub(in.cfg.Clock.Now()), watchOverdue))
	}
	if w.awaitChange(ctx, in.cfg.Newest(w.stream, config), pause) {
		w.pause.Reset()
	}
	answered := w.look(ctx, config)
	if ctx.Err() != nil || in.cfg.Closing.Err() != nil {
		return in.cfg.Ended(ctx, "listen", w.stream)
	}
	if !answered && in.cfg.Clock.Now() >= w.until {
		w.followed = replication.Status{}
	}
	return nil
}

// look asks the members, and reports whether a majority has answered.
func (w *WriterWatch) look(ctx context.Context, config replication.Configuration) bool {
	in := w.inspector
	config = in.cfg.Newest(w.stream, config)
	answers := in.cfg.Statuses(ctx, w.stream, config, false, in.cfg.Timeout())
	decided := w.decide(config, answers)
	if !decided && w.doubts >= watchDoubts {
		decided = w.decide(config, in.cfg.Statuses(ctx, w.stream, config, true, in.cfg.Timeout()/4))
	}
	w.doubts++
	if decided {
		w.doubts = 0
	}
	return decided || config.Majority(func(n replication.NodeID) bool { _, ok := answers[n]; return ok })
}

// decide updates the writer, and reports whether the answers are enough for that.
func (w *WriterWatch) decide(config replication.Configuration, answers map[replication.NodeID]replication.Status) bool {
	here, answered := answers[w.inspector.cfg.Self]
	_, hosted := w.inspector.cfg.Node.Progress(w.stream)
	w.inStep = false
	for _, n := range config.Nodes() {
		s := answers[n]
		remaining := replication.Reached(config, func(n replication.NodeID) (replication.Time, bool) {
			return replication.Time(answers[n].Remaining), answers[n].Follows() && answers[n].Claim == s.Claim
		})
		if remaining == 0 || !s.Follows() {
			continue
		}
		w.until = w.inspector.cfg.Clock.Now() + remaining
		w.inStep = !hosted || (here.Claim == s.Claim && here.Follows() && here.Remaining > 0)
		switch {
		case s.Holder.IsNode():
			w.followed = replication.Status{}
		case s.Claim != w.followed.Claim:
			w.followed = s
		}
		return true
	}
	over := config.Blocks(func(n replication.NodeID) bool { s, ok := answers[n]; return ok && !w.mayHold(s) })
	if over {
		w.followed, w.inStep = replication.Status{}, answered && here.Remaining == 0
	}
	return over
}

// mayHold reports whether a replica reserves the stream for the known writer or for a later attempt of its program.
// If no writer is known, any claim counts.
func (w *WriterWatch) mayHold(s replication.Status) bool {
	known := w.followed
	return s.Remaining > 0 && (known.Claim.IsZero() || s.Claim == known.Claim || s.Holder.Succeeds(known.Holder))
}

// awaitChange returns true when the state of a replica changes, or false when the pause is over. It watches the
// replica on this node. If there is none, it watches all members, since any of them may hang.
func (w *WriterWatch) awaitChange(ctx context.Context, config replication.Configuration, pause time.Duration) bool {
	in, nodes := w.inspector, config.Nodes()
	if _, hosted := in.cfg.Node.Progress(w.stream); hosted {
		nodes = []replication.NodeID{in.cfg.Self}
	}
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	versions := make([]uint64, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			defer cancel()
			began := time.Now()
			if versions[i] = in.nextVersion(ctx, n, w.stream, w.versions[n]); versions[i] == 0 {
				backoff.Sleep(ctx, watchPauseMax-time.Since(began)) // that node is not watched, so the watch cannot rest
			}
		})
	}
	var links <-chan struct{}
	if pause > watchPauseMax {
		links = w.links
	}
	select {
	case <-ctx.Done():
	case <-links:
		w.links, w.waryUntil = in.cfg.Links(), in.cfg.Clock.Now().Add(watchRest)
		cancel()
	}
	asking.Wait()
	changed := false
	for i, n := range nodes {
		if versions[i] != 0 {
			w.versions[n], changed = versions[i], true
		}
	}
	return changed
}

// versionCall asks for the version of a replica's state. The node answers once the version differs from the known
// one, or with 0 if it does not change within watchRest.
var versionCall = rpc.Declare[versionRequest, uint64]("engine/version", rpc.Fixed, rpc.Word)

type versionRequest struct {
	Stream replication.StreamID
	Known  uint64
}

// nextVersion waits until the version of a replica's state differs from known, and returns it. It returns 0 if the
// node does not answer.
func (in *Inspector) nextVersion(ctx context.Context, n replication.NodeID, id replication.StreamID, known uint64) uint64 {
	if n != in.cfg.Self {
		version, _ := versionCall.Call(ctx, in.cfg.Peers, n, versionRequest{Stream: id, Known: known})
		return version
	}
	p, hosted := in.cfg.Node.Progress(id)
	if !hosted {
		return 0
	}
	for {
		version, changed := p.StateVersion()
		if version != known {
			return version
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0
		}
	}
}

func (in *Inspector) serveVersion(ctx context.Context, req versionRequest) uint64 {
	ctx, cancel := context.WithTimeout(ctx, watchRest)
	defer cancel()
	return in.nextVersion(ctx, in.cfg.Self, req.Stream, req.Known)
}
