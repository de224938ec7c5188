package admin

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/query/datum"
)

// refresh is like Session.Snapshot, but includes every change that was made on any node before the call.
func refresh(ctx context.Context, s Session) (*state.Snapshot, error) {
	if d := s.Draft(); d != nil {
		return d.Refresh(ctx)
	}
	return s.Cluster().Catalog.Refresh(ctx)
}

// Committed is the outcome of a transaction whose draft, that is, its changes of the catalog, has been committed.
type Committed struct {
	// Unappended is as in commit.Result.
	Unappended error
	// Unconfirmed is an error if a session may still use a former name, former columns or former rights.
	Unconfirmed error
}

// Commit commits the session's draft. Its errors are those of commit.Commit.Run.
func Commit(ctx context.Context, s Session, rows commit.Rows) (Committed, error) {
	return commitDraft(ctx, s, s.Draft(), rows, func(ctx context.Context, d state.Desc, wanted commit.Rules) error {
		t := rowTest{session: s, wanted: wanted}
		defer t.close() // free the test's memory before the next table needs it
		return t.run(ctx, d)
	})
}

func commitDraft(ctx context.Context, s Session, d *commit.Draft, rows commit.Rows, test func(context.Context, state.Desc, commit.Rules) error) (Committed, error) {
	v := s.Cluster()
	r, err := commit.Commit{
		Node:    commit.Node{Catalog: v.Catalog, Engine: v.Engine, Sequencer: v.Sequencer},
		Session: s, Draft: d, Rows: rows, Test: test, AwaitKeys: v.Indexes.AwaitKeys,
		TypeOf: func(d state.Definition) string { return datum.FormatType(datum.OID(d.Type), d.Typmod) },
	}.Run(ctx)
	if err != nil {
		return Committed{}, explainOccupied(s, err, addForce)
	}
	done := Committed{Unappended: r.Unappended, Unconfirmed: cmp.Or(judgeLostName(s, r.Lost, r.Forced), judgeUnheard(r.Redefined))}
	if len(d.Revoked) > 0 {
		done.Unconfirmed = cmp.Or(done.Unconfirmed, judgeUnheardRights(s, r.Unheard, d.Revoked...))
	}
	return done, nil
}
