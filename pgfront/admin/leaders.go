package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
)

// eviction is the part of DROP and RENAME that concerns the leaders of other sessions. It refuses the statement while
// a lease runs, or with FORCE waits until the lease has ended. No new lease begins until end is called.
type eviction struct {
	session Session
	vacancy *catalog.Vacancy
	force   bool
	hint    func(state.Desc) string // how to go on although that stream or consumer is claimed
	inDoubt bool                    // the last change may yet be committed
}

func newEviction(s Session, force bool) *eviction {
	return &eviction{
		session: s, vacancy: s.Cluster().Catalog.Statements.NewVacancy(force), force: force,
		hint: func(state.Desc) string { return "add FORCE at the end of the statement" },
	}
}

// victims returns what a statement takes the names from, given the stream or consumer that it names. It fails if the
// statement is going to fail, so that FORCE fences no leader in vain.
type victims func(state.Desc) ([]state.Desc, error)

// guard clears the victims of a name, and returns the guard for the catalog's change. That guard has more to do only if
// the name has moved meanwhile. To leave it all the work would count the wait against the catalog's timeout.
func (e *eviction) guard(ctx context.Context, name state.Ref, find victims) (catalog.Guard, error) {
	isDrafted := e.session.Draft() != nil // then its commit clears them
	guard := func(d state.Desc) error {
		list, err := find(d)
		if err != nil || isDrafted {
			return err
		}
		return e.clear(ctx, list)
	}
	if isDrafted {
		return guard, nil
	}
	d, exists, err := e.session.Cluster().Catalog.FindFresh(ctx, name)
	if err != nil || !exists {
		return guard, err
	}
	list, err := find(d)
	if err != nil {
		return guard, nil // the change reports it, without revealing a hidden stream
	}
	return guard, e.clear(ctx, list)
}

// clear returns once no other session can be the leader of any listed stream or consumer.
func (e *eviction) clear(ctx context.Context, list []state.Desc) error {
	list = slices.DeleteFunc(list, func(d state.Desc) bool { return e.session.Holds(ctx, d.ID) })
	if e.force {
		var end func()
		ctx, end = e.session.WaitForLease(ctx)
		defer end()
	}
	err := e.vacancy.Clear(ctx, list)
	if occupied, ok := errors.AsType[*catalog.OccupiedError](err); ok {
		return e.explain(occupied)
	}
	if told, ok := errors.AsType[*pgerror.Error](context.Cause(ctx)); ok && err != nil {
		return told
	}
	return err
}

func (e *eviction) explain(occupied *catalog.OccupiedError) error {
	d, held := occupied.Desc, occupied.Held
	what, visible := fmt.Sprintf("%s \"%s\"", cluster.Noun(d), quote.Line(d.Name)), d.Consumer == nil || e.session.Sees(&d)
	if !visible {
		what = "a consumer of another role"
		d, _ = e.session.Cluster().Catalog.Snapshot().StreamByID(d.Consumer.Stream) // for the hint
	}
	if held == nil {
		return &engine.Error{Op: "claim", Stream: d.ID, Kind: engine.KindNoQuorum,
			Detail: fmt.Sprintf("This node cannot tell whether %s is claimed. Nothing was changed.", what),
			Hint:   fmt.Sprintf("Look at walle.replicas, and try again. If the replicas are lost, %s.", e.hint(d))}
	}
	detail := fmt.Sprintf("Its lease runs for another %v unless it is renewed.", held.Remaining.Round(time.Millisecond))
	if held.Node != 0 && visible {
		who := "A session"
		if held.Holder != "" {
			who = fmt.Sprintf("\"%s\"", quote.Line(held.Holder))
		}
		node := cluster.NodeName(e.session.Cluster().Catalog.Snapshot(), held.Node)
		detail = fmt.Sprintf("%s has claimed it on node %s. %s", who, node, detail)
	}
	return pgerror.Newf(pgerrcode.ObjectInUse, "%s is claimed", what).
		WithDetail("%s", strings.TrimSpace(detail+" "+held.Detail)).
		WithHint("Stop that program, and try again when its lease has ended. To fence it and wait for that, %s.", e.hint(d)).
		WithFact("lease_ms", held.Remaining.Milliseconds())
}

// judge takes the outcome of a change of the catalog, and returns that of the statement.
//
// The sequencer of a shared stream is not evicted. If its node has not heard of the change, it may acknowledge rows that
// the next stream with this name lacks, so only FORCE accepts that as a success.
func (e *eviction) judge(outcome error) error {
	e.inDoubt = engine.KindOf(outcome) == engine.KindUnknown
	unheard, ok := errors.AsType[*catalog.UnheardError](outcome)
	if ok && e.force {
		noticeForced(e.session, unheard)
		return nil
	}
	return judgeUnheard(outcome)
}

// end lets other sessions claim again.
func (e *eviction) end(ctx context.Context) { e.vacancy.End(ctx, e.inDoubt) }
