package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

// Changes that are made in transactions must satisfy all checkers, as those of single statements do.
func TestDraftSeeds(t *testing.T) {
	struck := make(map[string]bool)
	for seed := range longtest.Or[uint64](10, 500) {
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

// commitStep is how far a migrator has come.
type commitStep int32

const (
	drafting   commitStep = iota
	proposing             // Draft.Commit has begun
	confirming            // its node has applied the entry, and waits for the others
	filling               // it appends to its new tables
	recording             // it appends to the existing table
	committed
)

// migrator runs a transaction as pgfront does:
//
//	CREATE TABLE a_NAME; CREATE TABLE b_NAME; CREATE ROLE NAME; GRANT SELECT ON a_NAME TO NAME
//	DROP TABLE old_NAME; ALTER TABLE items ADD COLUMN NAME
//	INSERT INTO a_NAME; INSERT INTO b_NAME; INSERT INTO log
type migrator struct {
	name    string
	process *process
	draft   *catalog.Draft
	step    atomic.Int32
	err     error
}

func tableRequest(name string) state.CreateRequest {
	return state.CreateRequest{Name: name, Shared: true, Schema: &state.Schema{Table: true, Columns: []state.Column{{Name: "note"}}}}
}

func (s *scene) newMigrator(name string, node int, withRole bool) *migrator {
	s.Helper()
	m := &migrator{name: name, process: s.host(node).running(), draft: catalog.NewDraft(s.on(node).catalog)}
	ctx, st := s.Context(), m.draft.Statements
	m.draft.Role = rights.Bootstrap
	for _, table := range m.newTables() {
		_, _, err := st.CreateStream(ctx, tableRequest(table))
		s.must(err)
	}
	if withRole {
		_, err := st.ChangeRights(ctx, rights.Bootstrap, func(e *rights.Edit) error {
			grant := rights.Grant{Kind: rights.Streams, Streams: m.newTables()[:1], To: []string{name}}
			return errors.Join(e.CreateRole(name, rights.RoleOptions{}), e.Grant(grant))
		})
		s.must(err)
	}
	_, err := st.Drop(ctx, catalog.DropRequest{Ref: state.Ref{Name: "old_" + name}})
	s.must(err)
	_, err = st.AlterColumns(ctx, catalog.ColumnsRequest{Name: "items", Add: []state.Column{{Name: name}}})
	s.must(err)
	return m
}

func (m *migrator) newTables() []string { return []string{"a_" + m.name, "b_" + m.name} }

func (m *migrator) commit() {
	ctx := m.process.serving
	m.step.Store(int32(proposing))
	if _, m.err = m.draft.Commit(ctx, m.draft.Changes()); m.err != nil {
		return
	}
	m.step.Store(int32(filling))
	for _, table := range append(m.newTables(), "log") {
		if table == "log" {
			m.step.Store(int32(recording))
		}
		if m.err = appendNote(ctx, m.process, table, m.name); m.err != nil {
			return
		}
	}
	m.step.Store(int32(committed))
}

func (m *migrator) reached() commitStep {
	_, c := m.process.parts()
	step := commitStep(m.step.Load())
	if _, applied := c.Snapshot().Stream("a_" + m.name); applied && step == proposing {
		return confirming
	}
	return step
}

// effects says which changes of the migrator a catalog has.
func (m *migrator) effects(s *state.Snapshot, withRole bool) []bool {
	a, hasA := s.Stream("a_" + m.name)
	_, hasB := s.Stream("b_" + m.name)
	_, hasOld := s.Stream("old_" + m.name)
	items, _ := s.Stream("items")
	list := []bool{hasA, hasB, !hasOld, items.Schema.Index(m.name) >= 0}
	if role, exists := s.Rights().ByName(m.name); withRole {
		list = append(list, exists, exists && a.Access.RefersTo(role.OID))
	}
	return list
}

func appendNote(ctx context.Context, p *process, table, note string) error {
	_, c := p.parts()
	d, _ := c.Snapshot().Stream(table)
	b, done := row.NewBuilder(nil), make(chan error, 1)
	b.Add([]byte(note))
	req := sequencer.Request{Stream: d.ID, Name: table, Rows: [][]byte{b.Bytes()}}
	if err := p.shared().NewSession().Append(ctx, req, func(r sequencer.Result) { done <- r.Err }); err != nil {
		return err
	}
	return <-done
}

func (s *scene) notes(table string) (notes []string) {
	s.Helper()
	d, _ := s.world.newest().Stream(table)
	_, err := s.host(3).running().shared().Scan(s.withTimeout(), d, 0, func(e *replication.Entry) error {
		note, err := row.Field(e.Data, 0)
		notes = append(notes, string(note))
		return err
	})
	s.must(err)
	return notes
}

// withMigrators runs a script on three nodes, after two migrators have made their drafts on n1 and n2.
func withMigrators(t *testing.T, withRole bool, script func(*scene, []*migrator)) {
	with := calm(3, equal)
	with.shared = true
	stageScene(t, with, func(s *scene) {
		for _, name := range []string{"log", "old_x", "old_y", "items"} {
			_, _, err := s.on(3).catalog.Statements.CreateStream(s.Context(), tableRequest(name))
			s.must(err)
			s.must(appendNote(s.Context(), s.host(3).running(), name, "first"))
		}
		script(s, []*migrator{s.newMigrator("x", 1, withRole), s.newMigrator("y", 2, withRole)})
	})
}

// TestDraftCommitCrashes fails if a crash at some step of a commit, beside a rival, leaves a part of the draft in any version of
// the catalog, a record without the rows before it, or a table that does not work.
func TestDraftCommitCrashes(t *testing.T) {
	struck := make(map[commitStep]bool)
	for seed := range uint64(36) {
		r := rand.New(rand.NewPCG(seed, 0))
		at, withRole := commitStep(seed%6), r.IntN(2) == 0
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withMigrators(t, withRole, func(s *scene, both []*migrator) {
				var running sync.WaitGroup
				for _, m := range both {
					after := between(r, time.Millisecond, 30*time.Millisecond)
					running.Go(func() {
						time.Sleep(after)
						m.commit()
					})
				}
				first := s.awaitStep(both, at)
				if seed >= 18 {
					time.Sleep(scaled(r, 100*time.Microsecond, 20*time.Millisecond))
				}
				struck[both[first].reached()] = true
				victims := [][]int{{first + 1}, {3}, {1, 2, 3}}[seed/6%3]
				s.crash(victims...)
				s.elapse(between(r, 0, 3*time.Second))
				s.start(victims...)
				running.Wait()
				s.judgeMigrators(both, withRole)
			})
		})
	}
	if len(struck) != int(committed)+1 {
		t.Errorf("the crashes have struck only at the steps %v", struck)
	}
}

// awaitStep returns the index of the first migrator that comes to a step.
func (s *scene) awaitStep(both []*migrator, step commitStep) int {
	for end := time.Now().Add(healing); time.Now().Before(end); time.Sleep(100 * time.Microsecond) {
		if i := slices.IndexFunc(both, func(m *migrator) bool { return m.reached() >= step }); i >= 0 {
			return i
		}
	}
	s.Fatalf("no migrator has come to step %d", step)
	return 0
}

func (s *scene) judgeMigrators(both []*migrator, withRole bool) {
	s.elapse(10 * time.Second)
	_, _, err := s.on(3).catalog.Statements.CreateStream(s.withTimeout(), tableRequest("last")) // decides an entry in doubt
	s.must(err)
	if differences := s.world.within(healing, s.world.differ); differences != nil {
		s.Fatal(differences)
	}
	log, err := s.world.catalogLog()
	s.must(err)
	winners, records := 0, s.notes("log")
	for _, m := range both {
		for _, c := range log.changes {
			_, isSet := c.snapshot.Stream("items")
			if effects := m.effects(c.snapshot, withRole); isSet && len(slices.Compact(slices.Clone(effects))) > 1 {
				s.Errorf("version %d of the catalog has a part of %s: %v", c.ID, m.name, effects)
			}
		}
		step, stands := commitStep(m.step.Load()), m.effects(s.world.newest(), withRole)[0]
		switch recorded := slices.Contains(records, m.name); {
		case stands && catalog.IsOvertaken(m.err):
			s.Errorf("%s has changed the catalog, although it was told %v at step %d", m.name, m.err, step)
		case !stands && (step >= filling || recorded), step == committed && !recorded:
			s.Errorf("%s has come to step %d, but its changes or its record are missing", m.name, step)
		case stands:
			winners++
			s.judgeTables(m, recorded)
		default:
			s.wantNotes("old_"+m.name, "first")
		}
	}
	if winners > 1 {
		s.Error("both migrators have won")
	}
}

func (s *scene) judgeTables(m *migrator, recorded bool) {
	for _, table := range m.newTables() {
		rows := s.notes(table)
		if recorded || len(rows) > 0 {
			rows = []string{m.name}
		}
		s.must(appendNote(s.withTimeout(), s.host(3).running(), table, table))
		s.wantNotes(table, append(rows, table)...)
	}
}

func (s *scene) wantNotes(table string, want ...string) {
	s.Helper()
	if got := s.notes(table); !slices.Equal(got, want) {
		s.Errorf("%s has %q, want %q", table, got, want)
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
			return errors.Join(err, create(st, "old_x"))
		},
		"rights": func(ctx context.Context, st *catalog.Statements) error {
			_, err := st.ChangeRights(ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.CreateRole("z", rights.RoleOptions{}) })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMigrators(t, true, func(s *scene, both []*migrator) {
				entry, c := both[0].draft.Changes().Entry(), s.on(3).catalog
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
