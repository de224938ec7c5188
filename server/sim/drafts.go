package sim

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// With -drafts, clients make most changes of names, columns, indexes and rights in transactions, which stay open for a
// while. The net effect of each is that of the plain statement, so the same checkers judge it.

// drafts reports whether the change with a number is made in a transaction. Independent streams allow none.
func (w *world) drafts(number int) bool {
	return w.options.Drafts && !w.options.Independent && number%4 != 0
}

// transact makes a change, directly or in a transaction. It returns the stream as the catalog has it afterwards.
func (w *world) transact(ctx context.Context, s *session, number int, change func(*catalog.Statements) (state.Desc, error)) (state.Desc, error) {
	if !w.drafts(number) {
		return change(s.catalog.Statements)
	}
	draft := catalog.NewDraft(s.catalog)
	draft.Role = rights.Bootstrap
	d, err := change(draft.Statements)
	if err == nil && !draft.Changes().IsEmpty() {
		time.Sleep(about(w.chance(forDrafts, uint64(number)), w.weights.think))
		var done catalog.Committed
		if done, err = draft.Commit(ctx, draft.Changes()); err == nil {
			w.count("committed draft")
		}
		d, err = done.Tables[d.ID], cmp.Or(err, done.Lost, done.Redefined)
	}
	if catalog.IsOvertaken(err) {
		w.count("overtaken draft")
		return state.Desc{}, &engine.Error{Op: "change", Kind: engine.KindInvalid, Detail: err.Error()}
	}
	return d, err
}

// byDetour gives a stream a name. In a transaction, the stream first gets another one, which no other session may ever see.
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
