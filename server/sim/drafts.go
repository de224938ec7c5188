package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// With -drafts, clients make most changes of names, columns, indexes and rights in transactions, which stay open for a
// while. (A draft holds a transaction's uncommitted changes of the catalog.) Each transaction has the same net effect
// as the plain statement, so the same checkers apply. The transactions go through package commit, so a drop or a
// rename also reserves and marks its streams.

// drafts reports whether the change with this number is made in a transaction. It is always false in a run with
// independent streams, because transactions cannot change those streams.
func (w *world) drafts(number int) bool {
	return w.options.Drafts && !w.options.Independent && number%4 != 0
}

// transact makes a change, directly or in a transaction. It returns the stream as the catalog has it afterwards.
func (w *world) transact(ctx context.Context, s *session, number int, change func(*catalog.Statements) (state.Desc, error)) (state.Desc, error) {
	var d state.Desc
	var draft *commit.Draft
	err := s.catalog.Preparations.RetryMarked(ctx, nil, func() (err error) {
		st := s.catalog.Statements
		if w.drafts(number) {
			draft = commit.NewDraft(s.catalog, 0)
			draft.Role, st = rights.Bootstrap, draft.Statements
		}
		d, err = change(st)
		return err
	})
	if draft == nil {
		return d, err
	}
	if err == nil && !draft.Changes().IsEmpty() {
		time.Sleep(about(w.chance(forDrafts, uint64(number)), w.weights.think))
		var done commit.Result
		done, err = commit.Commit{Node: s.node(), Session: s, Draft: draft, Rows: commit.NoRows{}}.Run(ctx)
		if err == nil {
			w.count("committed draft")
		}
		d, err = done.Tables[d.ID], cmp.Or(err, done.Lost, done.Redefined)
	}
	switch {
	case catalog.IsOvertaken(err):
		w.count("overtaken draft")
	case errors.As(err, new(*catalog.OccupiedError)):
		w.count("draft that meets a leader")
	default:
		return d, err
	}
	return state.Desc{}, &engine.Error{Op: "change", Kind: engine.KindInvalid, Detail: err.Error()}
}

// byDetour calls the given function to create or rename a stream. In a transaction, it first gives the stream a
// temporary name, and then the final one. No other session may ever see the temporary name.
func (w *world) byDetour(ctx context.Context, s *session, number int, name string,
	give func(st *catalog.Statements, name string) (state.Desc, error)) (state.Desc, error) {
	return w.transact(ctx, s, number, func(st *catalog.Statements) (state.Desc, error) {
		if !w.drafts(number) {
			return give(st, name)
		}
		detour := fmt.Sprint("detour", number)
		if _, err := give(st, detour); err != nil {
			return state.Desc{}, err
		}
		return st.AlterStream(ctx, catalog.AlterRequest{Name: detour, Rename: name})
	})
}

func (s *session) node() commit.Node {
	return commit.Node{Catalog: s.catalog, Engine: s.engine, Sequencer: s.process.shared()}
}

// The following methods implement commit.Session.

func (s *session) Uninterrupted(context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(s.process.serving)
}

func (s *session) WaitForLease(ctx context.Context) (context.Context, func()) { return ctx, func() {} }

func (s *session) Holds(ctx context.Context, id replication.StreamID) bool {
	ctx, cancel := s.engine.Patience.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	c := s.claims.Get(id)
	return c != nil && c.Claim.Renew(ctx) == nil
}
