package sim

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/tools/longtest"
)

// Changes that are made in transactions must satisfy all checkers, as those of single statements do.
func TestDraftSeeds(t *testing.T) {
	struck := make(map[string]bool)
	for seed := range longtest.Or[uint64](10, 150) {
		r := Run(Options{Seed: seed, Drafts: true}, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		if r.Failure != nil {
			t.Errorf("seed %d with -drafts: %v\nThe story is in %s", seed, r.Failure, keep(t, r))
		}
		maps.Copy(struck, r.Struck)
	}
	if !struck["committed draft"] || !struck["overtaken draft"] {
		t.Errorf("the runs have had only %v", struck)
	}
}

// TestDraftIsJudgedByTheFold fails if an entry takes effect, wholly or in part, although another has overtaken it after its
// node had checked it.
func TestDraftIsJudgedByTheFold(t *testing.T) {
	create := func(st *catalog.Statements, name string) error {
		_, _, err := st.CreateStream(context.Background(), tableRequest(name))
		return err
	}
	for name, overtake := range map[string]func(context.Context, *catalog.Statements) error{
		"name": func(_ context.Context, st *catalog.Statements) error { return create(st, "b_x") },
		"columns": func(ctx context.Context, st *catalog.Statements) error {
			_, err := st.AlterColumns(ctx, catalog.ColumnsRequest{Name: "old_x", Add: []state.Column{{Name: "late"}}})
			return err
		},
		"rename": func(ctx context.Context, st *catalog.Statements) error {
			_, err := st.AlterStream(ctx, catalog.AlterRequest{Name: "old_x", Rename: "kept"})
			return errors.Join(err, st.DropConsumer(ctx, "old_x", nil), create(st, "old_x"))
		},
		"rights": func(ctx context.Context, st *catalog.Statements) error {
			_, err := st.ChangeRights(ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.CreateRole("z", rights.RoleOptions{}) })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMigrators(t, true, func(s *scene, both []*migrator) {
				entry, c := both[0].draft.Changes().Entry(0, nil), s.on(3).catalog
				s.must(overtake(s.Context(), c.Statements))
				before := both[0].effects(c.Snapshot(), true)
				if out, _ := c.Propose(s.Context(), "change", entry); out.Err == nil {
					s.Error("the entry has taken effect")
				}
				if after := both[0].effects(c.Snapshot(), true); !slices.Equal(after, before) {
					s.Errorf("the effects %v have become %v", before, after)
				}
			})
		})
	}
}
