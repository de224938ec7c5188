package supervisor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/physical"
	"github.com/walle-log/walle/failover/wal"
)

const (
	pollServer = 10 * time.Millisecond
	maxAnswer  = 3 * time.Second // the timeout for a login or a statement that the supervisor can do without
	maxStall   = time.Minute     // the longest stall of a replay, a promotion or a shutdown
)

var errEnded = errors.New("PostgreSQL has ended; see its log")

// A run is one server process, from its start as a standby to its end, together with the goroutines that serve it.
// The first goroutine that fails ends the run, which aborts the server.
type run struct {
	*instance.Server
	in       *instance.Instance
	ledger   *ledger.Ledger
	ctx      context.Context
	fail     context.CancelCauseFunc
	tasks    sync.WaitGroup
	promoted atomic.Bool   // the promotion has been requested
	before   atomic.Uint64 // the last position that caughtUp has found to be before a whole record; it saves reads
	fed      physical.Progress
}

// startRun starts a standby. The run outlasts ctx, so that it can be shut down cleanly.
func startRun(ctx context.Context, in *instance.Instance, l *ledger.Ledger, state decide.State) (*run, error) {
	if err := in.WAL(state.SegmentSize).SetHistory(state.History, state.Timeline()); err != nil {
		return nil, err
	}
	listener, err := in.ListenFeed()
	if err != nil {
		return nil, err
	}
	r := &run{in: in, ledger: l}
	if r.Server, err = in.Start(ctx); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	r.ctx, r.fail = context.WithCancelCause(context.Background())
	r.spawn(func() error {
		select {
		case <-r.Done():
		case <-r.ctx.Done():
			r.Abort()
		}
		return errEnded
	})
	r.spawn(func() error { return physical.Feed(r.ctx, listener, l, state.Major, &r.fed) })
	return r, nil
}

func (r *run) spawn(task func() error) {
	r.tasks.Go(func() {
		if err := task(); err != nil {
			r.fail(err)
		}
	})
}

// close ends the run. If err is nil, close returns nil. Otherwise the result is the run's first failure, which is
// likely to have caused err.
func (r *run) close(err error) error {
	r.fail(err)
	r.Close()
	r.tasks.Wait()
	if err == nil {
		return nil
	}
	return context.Cause(r.ctx)
}

// shutDown stops the server cleanly, if that does not take too long.
func (r *run) shutDown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxStall)
	defer cancel()
	return r.Shutdown(ctx)
}

// isClosed reports whether a server admits no sessions. A standby that starts inside a transaction with more than
// 64 subtransactions admits no sessions until that transaction has ended. If the primary has died, only a
// promotion ends the transaction.
func isClosed(err error) bool { return instance.HasCode(err, "57P03") }

// isBlocked is like isClosed, but is also true for a login that times out. A login times out if the unfinished
// transaction that isClosed describes has locked a catalog.
func isBlocked(err error) bool { return isClosed(err) || errors.Is(err, context.DeadlineExceeded) }

// replayed returns how far a standby is known to have replayed. It works without a session, but the result is more
// recent if there is a session.
func (r *run) replayed(ctx context.Context) wal.Position {
	ctx, cancel := context.WithTimeout(ctx, maxAnswer)
	defer cancel()
	if p, _, err := r.Position(ctx); err == nil {
		return p
	}
	return r.fed.Replayed()
}

// awaitStart waits until the server answers, or has replayed the WAL that the stream had when the server started. A
// login may fail until then, because that WAL may set the superuser's password.
func (r *run) awaitStart(ctx context.Context, start decide.State) error {
	answers := func() bool {
		ctx, cancel := context.WithTimeout(ctx, maxAnswer)
		defer cancel()
		_, _, err := r.Position(ctx)
		return err == nil
	}
	for pause := 5 * pollServer; sleep(ctx, pause); pause = min(pause*5/4, time.Second) {
		if r.Open() && answers() || r.reached(ctx, r.fed.Replayed(), start.End) {
			return nil
		}
	}
	return context.Cause(ctx)
}

// reached reports whether a replay is known to have passed end, or the stream's last whole record.
func (r *run) reached(ctx context.Context, replayed, end wal.Position) bool {
	if replayed >= end {
		return true
	}
	state, err := r.ledger.State(ctx)
	if err != nil {
		return false
	}
	done, _ := r.caughtUp(ctx, state, replayed) // the feed reports what is wrong with the stream
	return done
}

func (r *run) caughtUp(ctx context.Context, state decide.State, replayed wal.Position) (bool, error) {
	if replayed == wal.Position(r.before.Load()) {
		return false, nil
	}
	done, err := decide.CaughtUp(state, replayed, func(p wal.Position) (uint32, error) {
		b, err := r.ledger.Read(ctx, state.Timeline(), p, 4)
		if err != nil {
			return 0, err
		}
		return binary.NativeEndian.Uint32(b), nil
	})
	if !done && err == nil {
		r.before.Store(uint64(replayed))
	}
	return done, err
}

// catchUp waits until the server has replayed every whole record of a stream that no longer grows, and returns the end
// of the last one (P4). It does not rely on PostgreSQL, which takes a damaged record for the end of the WAL.
func (r *run) catchUp(ctx context.Context, state decide.State) (replayed wal.Position, err error) {
	var checked wal.Position
	moved := time.Now()
	err = poll(ctx, pollServer, func() (bool, error) {
		switch now := max(replayed, r.replayed(ctx)); {
		case now != replayed:
			replayed, moved = now, time.Now()
			return false, nil
		case now != checked:
			checked = now
			return r.caughtUp(ctx, state, now)
		case time.Since(moved) > maxStall:
			return false, fmt.Errorf("the replay is stuck at %s, and the stream ends at %s", now, state.End)
		}
		r.unblock(ctx)
		return false, nil
	})
	return replayed, err
}

func (r *run) unblock(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxAnswer)
	defer cancel()
	_ = r.Unblock(ctx) // a server that admits no sessions has no queries that could block its replay
}

// promote promotes a server that has caught up. The server begins the reserved timeline, and promote returns the
// state that describes it.
func (r *run) promote(ctx context.Context, state decide.State, replayed wal.Position) (decide.State, error) {
	files := r.in.WAL(state.SegmentSize)
	if err := files.SetHistory(state.History, state.Reserved-1); err != nil {
		return state, err
	}
	r.promoted.Store(true)
	if err := r.Promote(ctx); err != nil {
		return state, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxStall, errors.New("the promotion is stuck"))
	defer cancel()
	if err := poll(ctx, pollServer, func() (bool, error) { return r.Promoted(ctx), nil }); err != nil {
		return state, err
	}
	written, err := files.History(state.Reserved)
	if err != nil {
		return state, err
	}
	return state.Branch(replayed, written)
}
