package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
)

// yieldFor is how long a standby leaves the claim to a better standby. It is also how long a standby that holds
// the claim replays before it checks whether there is a better one.
const yieldFor = 2 * time.Second

var (
	errRestart = errors.New("an operator has asked for a restart")
	errYield   = errors.New("leaving the claim to another standby")
	errUnfit   = errors.New("the standby can no longer take over")
)

// standby is a run that does not have the claim yet.
type standby struct {
	*supervisor
	run    *run
	yields decide.Yields
}

// standBy returns when this server has the claim, has replayed the stream's last whole record, and has reserved a timeline.
func (b *standby) standBy(ctx context.Context, state decide.State) (*ledger.Writer, wal.Position, error) {
	if err := b.open(ctx, state); err != nil {
		return nil, 0, err
	}
	ctx, stop := beside(ctx, b.answer)
	defer stop()
	for {
		w, err := b.campaign(ctx)
		if errors.Is(err, errUnfit) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		replayed, err := b.qualify(ctx, w)
		if err == nil {
			return w, replayed, nil
		}
		lost := !w.Claim.Valid()
		w.Resign()
		if !errors.Is(err, errYield) && !lost {
			return nil, 0, err
		}
		b.Log.Info(err.Error())
		sleep(ctx, yieldFor)
	}
}

// open waits for the server's start, and begins to watch it.
func (b *standby) open(ctx context.Context, state decide.State) error {
	r := b.run
	if err := r.awaitStart(ctx, state); err != nil {
		return err
	}
	quickly, cancel := context.WithTimeout(ctx, minSilence)
	defer cancel()
	if err := b.checkLogin(quickly, r); needsOperator(err) {
		return err
	}
	if err := b.probe(r); err != nil {
		return err
	}
	for _, watch := range []func(*run) error{b.watch, b.watchLogin, b.watchSettings, b.watchTables} {
		r.spawn(func() error { return watch(r) })
	}
	b.status.warnOf(aboutServer, nil)
	b.status.setRole(roster.Standby)
	return nil
}

// campaign waits until this server is able to take over, and then waits for the claim.
func (b *standby) campaign(ctx context.Context) (*ledger.Writer, error) {
	if w := b.kept.take(); w != nil {
		return w, nil
	}
	fit := func() bool {
		me, state := b.status.standing()
		return me.Obstacle(state) == "" && state.Admits(b.Name)
	}
	if err := poll(ctx, pollStream, func() (bool, error) { return fit(), nil }); err != nil {
		return nil, err
	}
	ctx, stop := until(ctx, pollStream, errUnfit, func(context.Context) bool { return !fit() })
	defer stop()
	return b.ledger.Campaign(ctx, b.Name, b.Lease)
}

// qualify prepares the promotion. Until it has succeeded, the server can give up the claim and remain a standby.
func (b *standby) qualify(ctx context.Context, w *ledger.Writer) (wal.Position, error) {
	ctx, cancel := either(ctx, w.Claim.Context())
	defer cancel()
	state := w.State()
	me, _ := b.status.standing()
	me.Replayed = b.run.replayed(ctx)
	if b.status.report().Role == roster.Stalled {
		me.Replayed = 0
	}
	if b.yields.Yield(state, me, b.status.readyStandbys()) {
		return 0, errYield
	}
	if err := b.checkSlots(state); err != nil {
		return 0, err
	}
	replaying, stop := until(ctx, yieldFor, errYield, func(context.Context) bool {
		me, _ := b.status.standing()
		return me.Rejects || decide.Overtaken(state, me, b.status.readyStandbys())
	})
	replayed, err := b.run.catchUp(replaying, state)
	stop()
	if err != nil {
		return 0, err
	}
	b.expire(ctx, w)
	if err := reserve(w, replayed); err != nil { // WALLE may be full
		return 0, fmt.Errorf("%w: %w", errYield, err)
	}
	return replayed, nil
}

// reserve reserves a timeline (P5). If the last record has closed its segment, the stream may lack some of the
// zeros that fill the segment, and reserve appends them first.
func reserve(w *ledger.Writer, replayed wal.Position) error {
	for end := w.State().End; end < replayed; end = w.State().End {
		if err := w.Append(end, make([]byte, min(replayed-end, ledger.MaxAppend))); err != nil {
			return err
		}
	}
	return w.Update(decide.State.Reserve)
}

// answer carries out an operator's requests, and returns errRestart for a restart.
func (b *standby) answer(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case request := <-b.status.requests:
			err := errors.New("it is not the primary")
			switch request.Action {
			case roster.Check:
				// Check the tables after the readiness, so that the standby has replayed the creation of any new
				// table.
				if err = b.checkReadiness(ctx); err == nil {
					err = b.checkUnlogged(request)
				}
			case roster.Restart:
				err = b.checkRestart(ctx, b.run)
			}
			b.status.answer(request, err)
			if err == nil && request.Action == roster.Restart {
				return errRestart
			}
		}
	}
}

// checkReadiness returns an error unless the standby could take over. It first gives the replay a moment to catch
// up, because the latest commit may have changed the superuser's password.
func (b *standby) checkReadiness(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roster.Stale)
	defer cancel()
	state, err := b.ledger.State(ctx)
	if err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < yieldFor && !b.run.reached(ctx, b.run.replayed(ctx), state.End); {
		time.Sleep(5 * pollServer)
	}
	if err := b.checkLogin(ctx, b.run); err != nil {
		return err
	}
	me, _ := b.status.standing()
	me.Replayed = b.run.replayed(ctx)
	if obstacle := me.Obstacle(state); obstacle != "" {
		return errors.New(string(obstacle))
	}
	return nil
}
