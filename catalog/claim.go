package catalog

import (
	"context"
	"errors"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// Try is a function that claims the stream d. It must pass the callback elected to the engine, which calls it once a
// majority of the members knows of the claim.
type Try func(ctx context.Context, d state.Desc, elected func()) (*engine.Claim, error)

// Claim claims a stream or consumer by name. It guarantees that the name still refers to the claimed stream when the
// claim becomes ready. The function try claims a given stream, and is called again if the name has moved to another
// stream meanwhile.
//
// Claim looks the name up again once a majority of the members knows the claim, not only before. A later change of
// the name finds the claim there, and waits until this node knows of the change (awaitWriterInformed). An earlier
// change is seen by the second look-up. So the session never appends under a name that belongs to another stream. try
// passes elected on to the engine, so that the second look-up costs no time.
//
// A claim gives way to a DROP or a RENAME that has marked the stream: see Vacancy.
func (st *Statements) Claim(ctx context.Context, name state.Ref, mode engine.Mode, try Try) (*engine.Claim, state.Desc, error) {
	find := st.catalog.Find
	if mode == engine.Force { // fencing the writer of the wrong stream could not be undone
		find = st.catalog.FindFresh
	}
	d, ok, err := find(ctx, name)
	for ok && err == nil {
		if d.HasWorkers() {
			return nil, d, name.Named(state.Invalid("A consumer with readers = 'any' cannot be claimed.", "Use RECEIVE."))
		}
		if d.Shared {
			return nil, d, name.Named(state.Invalid("A shared stream cannot be claimed.", "Append to it without a claim."))
		}
		if d.Mark.Leaving {
			d, ok, err = st.giveWay(ctx, d, mode)
			continue
		}
		if d, err = st.awaitRestored(ctx, d); err == nil {
			d, err = st.catalog.AwaitRecovered(ctx, d)
		}
		if engine.KindOf(err) == engine.KindNoStream { // the stream may have been dropped, and its name reused
			d, ok, err = st.catalog.FindFresh(ctx, name)
			continue
		}
		if err != nil {
			break
		}
		again := lookup{catalog: st.catalog, name: name}
		claim, failed := st.tryWhileNamed(ctx, d, func(named context.Context, d state.Desc) (*engine.Claim, error) {
			d, err := st.awaitLeases(named, d, mode)
			if err != nil {
				return nil, err
			}
			return try(named, d, func() { again.start(ctx) })
		})
		if failed != nil && engine.KindOf(failed) != engine.KindNoStream {
			return nil, d, name.Named(failed)
		}
		tried := d.ID
		d, ok, err = again.result(ctx, claim)
		same := err == nil && ok && d.ID == tried
		switch {
		// The stream may have been recovered while the claim waited.
		case same && claim != nil && !d.Mark.Leaving && st.catalog.LeaseWait(d) == 0:
			return claim, d, nil
		case same && claim == nil && mode == engine.NoWait:
			return nil, d, name.Named(&engine.Error{Op: "claim", Stream: d.ID, Kind: engine.KindNoQuorum,
				Detail: "Its members have not heard of it yet."})
		case claim != nil:
			claim.Abandon(ctx)
		}
	}
	if err == nil {
		err = name.ErrorOf("claim", engine.KindNoStream)
	}
	return nil, state.Desc{}, name.Named(err)
}

// giveWay waits for the DROP or RENAME that has marked d, and returns the stream that has d's name afterwards.
func (st *Statements) giveWay(ctx context.Context, d state.Desc, mode engine.Mode) (state.Desc, bool, error) {
	if mode != engine.NoWait {
		if err := st.catalog.Preparations.awaitUnmarked(ctx, context.Background(), d.ID, func() {}); err != nil {
			return state.Desc{}, false, err
		}
	}
	now, ok, err := st.catalog.FindFresh(ctx, d.Ref())
	if err == nil && mode == engine.NoWait && now.Mark.Leaving {
		err = &engine.Error{Op: "claim", Stream: now.ID, Kind: engine.KindHeld, Detail: "A DROP or a RENAME of it is under way."}
	}
	return now, ok, err
}

// lookup finds the stream that a name refers to, in the background while a claim is being established.
type lookup struct {
	catalog *Catalog
	name    state.Ref

	mu     sync.Mutex
	latest chan meaning // nil before the first start
}

type meaning struct {
	desc state.Desc
	ok   bool
	err  error
}

func (l *lookup) start(ctx context.Context) {
	answer := make(chan meaning, 1)
	l.mu.Lock()
	l.latest = answer
	l.mu.Unlock()
	go func() {
		d, ok, err := l.catalog.Names.Find(ctx, l.name)
		answer <- meaning{d, ok, err}
	}()
}

// result returns the stream that the name means now. It reuses the most recent look-up of the method start, but only
// if every later change of the name is certain to find the claim (engine.Claim.Known). Otherwise it looks the name up
// again.
func (l *lookup) result(ctx context.Context, claim *engine.Claim) (state.Desc, bool, error) {
	if claim == nil { // the members have no replicas, and only the catalog can tell why
		return l.catalog.FindFresh(ctx, l.name)
	}
	if !claim.Known() {
		return l.catalog.Names.Find(ctx, l.name)
	}
	l.mu.Lock()
	latest := l.latest
	l.mu.Unlock()
	n := <-latest
	return n.desc, n.ok, n.err
}

// errRenamed ends a claim that waits for a stream whose name now belongs to another.
var errRenamed = errors.New("the name means another stream now")

// tryWhileNamed calls try with a context that ends when d loses its name. Otherwise a
// claim could wait for a stream that is gone. The error is then of KindNoStream.
func (st *Statements) tryWhileNamed(ctx context.Context, d state.Desc, try func(context.Context, state.Desc) (*engine.Claim, error)) (*engine.Claim, error) {
	named, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { st.watchName(named, d, cancel) })
	defer watching.Wait()
	defer cancel(nil)
	claim, err := try(named, d)
	if err != nil && context.Cause(named) == errRenamed {
		err = &engine.Error{Op: "claim", Stream: d.ID, Name: d.Name, Kind: engine.KindNoStream}
	}
	return claim, err
}

// watchName calls cancel when d's name no longer refers to d.
func (st *Statements) watchName(ctx context.Context, d state.Desc, cancel context.CancelCauseFunc) {
	for {
		replaced := st.catalog.Watch()
		if now, ok := st.catalog.Snapshot().Find(d.Ref()); !ok || now.ID != d.ID {
			cancel(errRenamed)
			return
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return
		}
	}
}
