package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
)

// eviction ends the claims on streams and consumers that a statement drops or renames. It wraps commit.Eviction, and
// converts its errors for the client.
type eviction struct {
	*commit.Eviction
	session Session
	force   bool
	hint    func(state.Desc) string // advises the client what to do if the stream or consumer is claimed
}

func newEviction(s Session, force bool) *eviction {
	return &eviction{Eviction: commit.NewEviction(s.Cluster().Catalog, s, force), session: s, force: force, hint: addForce}
}

func addForce(state.Desc) string { return "add FORCE at the end of the statement" }

// remove runs a DROP or a RENAME. In a transaction it only records the change, and the leaders are evicted at the
// commit.
func (e *eviction) remove(ctx context.Context, r commit.Removal) error {
	if draft := e.session.Draft(); draft != nil {
		return r.Publish(func(d state.Desc) error {
			victims, err := r.Victims(d)
			if len(victims) > 0 && err == nil {
				draft.NoteForce(d, e.force)
			}
			return err
		}, 0)
	}
	return judgeLostName(e.session, explainOccupied(e.session, e.Remove(ctx, r), e.hint), e.force)
}

// clear makes sure that no other session can be the leader of any listed stream or consumer. Without FORCE, it fails if
// another session has a claim on one of them.
func (e *eviction) clear(ctx context.Context, list []state.Desc) error {
	return explainOccupied(e.session, e.Clear(ctx, list), e.hint)
}

// explainOccupied turns a *catalog.OccupiedError into the error of a statement.
func explainOccupied(s Session, err error, hint func(state.Desc) string) error {
	occupied, ok := errors.AsType[*catalog.OccupiedError](err)
	if !ok {
		return err
	}
	d, held := occupied.Desc, occupied.Held
	what, visible := fmt.Sprintf("%s \"%s\"", cluster.Noun(d), quote.Line(d.Name)), d.Consumer == nil || s.Sees(&d)
	if !visible {
		what = "a consumer of another role"
		d, _ = s.Cluster().Catalog.Snapshot().StreamByID(d.Consumer.Stream) // for the hint
	}
	if held == nil {
		return &engine.Error{Op: "claim", Stream: d.ID, Kind: engine.KindNoQuorum,
			Detail: fmt.Sprintf("This node cannot tell whether %s is claimed. Nothing was changed.", what),
			Hint:   fmt.Sprintf("Look at walle.replicas, and try again. If the replicas are lost, %s.", hint(d))}
	}
	detail := fmt.Sprintf("Its lease runs for another %v unless it is renewed.", held.Remaining.Round(time.Millisecond))
	if held.Node != 0 && visible {
		who := "A session"
		if held.Holder != "" {
			who = fmt.Sprintf("\"%s\"", quote.Line(held.Holder))
		}
		node := cluster.NodeName(s.Cluster().Catalog.Snapshot(), held.Node)
		detail = fmt.Sprintf("%s has claimed it on node %s. %s", who, node, detail)
	}
	return pgerror.Newf(pgerrcode.ObjectInUse, "%s is claimed", what).
		WithDetail("%s", strings.TrimSpace(detail+" "+held.Detail)).
		WithHint("Stop that program, and try again when its lease has ended. To fence it and wait for that, %s.", hint(d)).
		WithFact("lease_ms", held.Remaining.Milliseconds())
}

// judgeLostName converts the catalog's outcome of a DROP or RENAME into the statement's outcome.
//
// The sequencer of a shared stream is not evicted. If its node has not heard of the change, it may still acknowledge
// rows that the next stream with this name will lack. So that case counts as a success only with FORCE.
func judgeLostName(s Session, outcome error, force bool) error {
	if unheard, ok := errors.AsType[*catalog.UnheardError](outcome); ok && force {
		noticeForced(s, unheard)
		return nil
	}
	return judgeUnheard(outcome)
}
