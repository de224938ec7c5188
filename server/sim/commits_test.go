package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

// commitStep is how far a migrator has come.
type commitStep int32

const (
	drafting   commitStep = iota
	reserving             // the commit has begun
	preparing             // some node has applied its first entry
	filling               // it appends to its nameless tables
	validating            // it tests the rows of an existing table
	publishing            // it has tried its last row
	confirming            // its node has applied the last entry, and waits for the others
	recording             // it appends to the existing table
	committed
)

// migrator is the commit.Rows of this transaction, which it commits with the code of a real node:
//
//	CREATE TABLE a_NAME; CREATE TABLE b_NAME; CREATE ROLE NAME; GRANT SELECT ON a_NAME TO NAME
//	DROP TABLE old_NAME CASCADE; ALTER TABLE items ADD COLUMN NAME, ADD UNIQUE (note), ADD CHECK (…)
//	INSERT INTO a_NAME; INSERT INTO b_NAME; INSERT INTO log
type migrator struct {
	*session
	name   string
	draft  *commit.Draft
	ctx    context.Context
	cancel context.CancelFunc
	before map[commitStep]func() // runs once, on the goroutine of the commit

	step   atomic.Int32
	result commit.Result
	err    error
}

func tableRequest(name string) state.CreateRequest {
	return state.CreateRequest{Name: name, Shared: true, Schema: &state.Schema{Table: true, Columns: []state.Column{{Name: "note"}}}}
}

// emptyMigrator has no changes yet.
func (s *scene) emptyMigrator(name string, node int) *migrator {
	m := &migrator{session: s.on(node), name: name}
	m.draft = commit.NewDraft(m.catalog, 0)
	m.draft.Role = rights.Bootstrap
	m.ctx, m.cancel = context.WithTimeout(m.process.serving, 3*healing) // or a mark that stays would hang the test
	s.Cleanup(m.cancel)
	return m
}

func (s *scene) newMigrator(name string, node int, withRole bool) *migrator {
	s.Helper()
	m := s.emptyMigrator(name, node)
	ctx, st := s.Context(), m.draft.Statements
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
	_, err := st.Drop(ctx, catalog.DropRequest{Ref: state.Ref{Name: "old_" + name}, Cascade: true})
	s.must(err)
	s.must(m.catalog.Preparations.RetryMarked(ctx, nil, func() error {
		_, err := st.RedefineColumns(ctx, "items", nil, func(schema *state.Schema) error {
			schema.Columns = append(schema.Columns, state.Column{Name: name, Tag: 1})
			schema.Keys = append(schema.Keys, state.UniqueKey{Name: name + "_key", Columns: []int{1}})
			schema.Checks = append(schema.Checks, state.Check{Name: name + "_check", Condition: state.Expression{{Text: "(true)"}}})
			return nil
		})
		return err
	}))
	return m
}

func (m *migrator) newTables() []string { return []string{"a_" + m.name, "b_" + m.name} }

func (m *migrator) commit() {
	m.enter(reserving)
	m.result, m.err = commit.Commit{
		Node:    m.node(),
		Session: m.session, Draft: m.draft, Rows: m, Test: m.test,
		AwaitKeys: func(context.Context, state.Desc, replication.EntryID) {},
	}.Run(m.ctx)
	if m.err == nil && m.result.Unappended == nil {
		m.enter(committed)
	}
}

func (m *migrator) enter(step commitStep) {
	if hook := m.before[step]; hook != nil {
		delete(m.before, step)
		hook()
	}
	m.step.Store(int32(step))
}

func (m *migrator) Fills(replication.StreamID) bool { return true }

func (m *migrator) Resume() {} // each append has a session of its own

func (m *migrator) Fill(ctx context.Context, _ []state.DraftTable, nameless []state.Desc) error {
	for _, table := range nameless {
		m.enter(filling)
		err := appendRow(ctx, m.process, table, []byte(m.name))
		if engine.KindOf(err) == engine.KindUnknown {
			return &engine.Error{Op: "append", Kind: engine.KindNoQuorum}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// test looks for duplicates of the new keys.
func (m *migrator) test(ctx context.Context, d state.Desc, wanted commit.Rules) error {
	m.enter(validating)
	seen := make(map[state.KeyValue]bool)
	_, err := m.process.shared().Scan(ctx, d, 0, func(e *replication.Entry) error {
		for _, key := range d.Schema.KeyValues(e.Data) {
			if seen[key] && slices.Contains(wanted.Keys, key.Further-1) {
				return &engine.Error{Op: "alter", Kind: engine.KindEntryExists}
			}
			seen[key] = true
		}
		return nil
	})
	return err
}

func (m *migrator) Try(context.Context) (*state.Desc, error) {
	if slices.ContainsFunc(m.catalog.Snapshot().Preparations(), m.owns) { // there is another try before step 1
		m.enter(publishing)
	}
	log, _ := m.catalog.Snapshot().Stream("log")
	return &log, nil
}

func (m *migrator) Append(ctx context.Context, _ map[replication.StreamID]state.Desc) error {
	m.enter(recording)
	return appendNote(ctx, m.process, "log", m.name)
}

func (m *migrator) owns(p state.Preparation) bool { return p.Node == m.process.host.self.ID }

func (m *migrator) reached() commitStep {
	step := commitStep(m.step.Load())
	if step == reserving && slices.ContainsFunc(m.process.host.world.newest().Preparations(), m.owns) {
		return preparing
	}
	if _, applied := m.catalog.Snapshot().Stream("a_" + m.name); applied && step == publishing {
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
	key, hasKey := items.Schema.KeyNamed(m.name + "_key")
	hasCheck := items.Schema != nil && slices.ContainsFunc(items.Schema.Checks, func(c state.Check) bool {
		return c.Name == m.name+"_check" && !c.NotValid && !c.Dropped
	})
	list := []bool{hasA, hasB, !hasOld, items.Schema.Index(m.name) >= 0, hasKey && !key.NotValid, hasCheck}
	if role, exists := s.Rights().ByName(m.name); withRole {
		list = append(list, exists, exists && a.Access.RefersTo(role.OID))
	}
	return list
}

func appendNote(ctx context.Context, p *process, table, note string) error {
	_, c := p.parts()
	d, _ := c.Snapshot().Stream(table)
	return appendRow(ctx, p, d, []byte(note))
}

func appendRow(ctx context.Context, p *process, d state.Desc, fields ...[]byte) error {
	b, done := row.NewBuilder(nil), make(chan error, 1)
	for _, field := range fields {
		b.Add(field)
	}
	req := sequencer.Request{Stream: d.ID, Name: d.Name, Rows: [][]byte{b.Bytes()}}
	if err := p.shared().NewSession().Append(ctx, req, func(r sequencer.Result) { done <- r.Err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return &engine.Error{Op: "append", Kind: engine.KindUnknown}
	}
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

func (s *scene) wantNotes(table string, want ...string) {
	s.Helper()
	if got := s.notes(table); !slices.Equal(got, want) {
		s.Errorf("%s has %q, want %q", table, got, want)
	}
}

// withTables runs a script on three nodes, which have some tables with the row "first".
func withTables(t *testing.T, tables []string, script func(*scene)) {
	with := calm(3, equal)
	with.shared, with.keyed = true, true
	stageScene(t, with, func(s *scene) {
		for _, name := range tables {
			_, _, err := s.on(3).catalog.Statements.CreateStream(s.Context(), tableRequest(name))
			s.must(err)
			s.must(appendNote(s.Context(), s.host(3).running(), name, "first"))
		}
		script(s)
	})
}

// withMigrators runs a script after two migrators have made their drafts on n1 and n2.
func withMigrators(t *testing.T, withRole bool, script func(*scene, []*migrator)) {
	withTables(t, []string{"log", "old_x", "old_y", "items"}, func(s *scene) {
		for _, name := range []string{"old_x", "old_y"} {
			old, _ := s.world.newest().Stream(name)
			_, _, err := s.on(3).consumers().Create(s.Context(), consumer.CreateRequest{CreateRequest: state.CreateRequest{Name: name}, Stream: old})
			s.must(err)
		}
		script(s, []*migrator{s.newMigrator("x", 1, withRole), s.newMigrator("y", 2, withRole)})
	})
}

// commitFaults strike while a migrator on a node commits, and last for some time.
var commitFaults = []struct {
	name   string
	strike func(s *scene, m *migrator, node int) (undo func())
}{
	{"its node crashes", func(s *scene, _ *migrator, node int) func() { return lose(s.host(node)) }},
	{"another node crashes", func(s *scene, _ *migrator, _ int) func() { return lose(s.host(3)) }},
	{"all nodes crash", func(s *scene, _ *migrator, _ int) func() {
		s.crash(1, 2, 3)
		return func() { s.start(1, 2, 3) }
	}},
	{"it is cancelled", func(_ *scene, m *migrator, _ int) func() {
		m.cancel()
		return func() {}
	}},
	{"its node is cut off", func(s *scene, _ *migrator, node int) func() { return cutOff(s.host(node)) }},
}

// TestCommitFaults fails if a fault at some step of a commit, beside a rival, leaves a part of the draft in any version of the
// catalog, a table without its rows, a record without the rest, or anything of a commit that was abandoned.
func TestCommitFaults(t *testing.T) {
	rounds := longtest.Or[uint64](2, 20)
	for n, fault := range commitFaults {
		struck := make(map[commitStep]bool)
		for seed := range rounds * uint64(committed) {
			r := rand.New(rand.NewPCG(seed, uint64(n)))
			at, withRole := reserving+commitStep(seed)%committed, r.IntN(2) == 0
			t.Run(fmt.Sprint(fault.name, ", seed ", seed), func(t *testing.T) {
				withMigrators(t, withRole, func(s *scene, both []*migrator) {
					var running sync.WaitGroup
					for _, m := range both {
						after := between(r, time.Millisecond, 8*roundTrip)
						running.Go(func() {
							time.Sleep(after)
							m.commit()
						})
					}
					first := s.awaitStep(both, at)
					if seed >= uint64(committed) {
						time.Sleep(scaled(r, time.Millisecond, 8*roundTrip))
					}
					struck[both[first].reached()] = true
					undo := fault.strike(s, both[first], first+1)
					s.elapse(scaled(r, roundTrip, 20*time.Second))
					undo()
					running.Wait()
					s.judgeMigrators(both, withRole)
				})
			})
		}
		if len(struck) != int(committed) {
			t.Errorf("%s only at the steps %v", fault.name, struck)
		}
	}
}

// awaitStep returns the index of the first migrator that comes to a step.
func (s *scene) awaitStep(both []*migrator, step commitStep) int {
	for end := time.Now().Add(healing); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if i := slices.IndexFunc(both, func(m *migrator) bool { return m.reached() >= step }); i >= 0 {
			return i
		}
	}
	s.Fatalf("no migrator has come to step %d", step)
	return 0
}

// awaitNoCommit waits until no catalog or disk has anything of a commit that is not published.
func (s *scene) awaitNoCommit() {
	s.Helper()
	s.elapse(10 * time.Second)
	_, _, err := s.on(3).catalog.Statements.CreateStream(s.withTimeout(), tableRequest("last")) // decides an entry in doubt
	s.must(err)
	s.await("all commits have ended", func() bool { return len(s.world.newest().Preparations()) == 0 })
	if differences := s.world.within(healing, s.world.differ); differences != nil {
		s.Fatal(differences)
	}
	for d := range s.world.newest().Logs() {
		hasTrial := slices.ContainsFunc(d.Schema.FurtherKeys(), func(k state.FurtherKey) bool { return k.NotValid })
		if d.Name == "" || d.Mark.IsSet() || hasTrial {
			s.Errorf("a commit has left %+v", d)
		}
	}
}

func (s *scene) judgeMigrators(both []*migrator, withRole bool) {
	s.awaitNoCommit()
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
		isRefused := m.err != nil && engine.KindOf(m.err) != engine.KindUnknown && m.process.serving.Err() == nil
		switch recorded := slices.Contains(records, m.name); {
		case stands && isRefused:
			s.Errorf("%s has changed the catalog, although it was told %v at step %d", m.name, m.err, step)
		case !stands && (step >= recording || recorded), step == committed && !recorded:
			s.Errorf("%s has come to step %d, but its changes or its record are missing", m.name, step)
		case stands:
			winners++
			s.judgeTables(m)
		default:
			s.wantNotes("old_"+m.name, "first")
		}
	}
	if winners > 1 {
		s.Error("both migrators have won")
	}
	if err := appendNote(s.withTimeout(), s.host(3).running(), "items", "first"); (err != nil) != (winners > 0) {
		s.Errorf("with %d winners, a duplicate gets %v", winners, err)
	}
}

func (s *scene) judgeTables(m *migrator) {
	for _, table := range m.newTables() {
		s.must(appendNote(s.withTimeout(), s.host(3).running(), table, table))
		s.wantNotes(table, m.name, table)
	}
}

// A node that starts during a commit must host its nameless tables, or they would lack a majority once another node fails.
func TestNamelessTableIsHostedAfterRestart(t *testing.T) {
	withMigrators(t, false, func(s *scene, both []*migrator) {
		m := both[0]
		s.crash(3)
		m.before = map[commitStep]func(){filling: func() {
			s.start(3)
			<-s.on(3).catalog.CaughtUp()
			s.crash(2)
		}}
		m.commit()
		s.must(m.err)
		s.judgeTables(m)
	})
}

// The other nodes must end the commit of a node that stays away, since its marks and trial rules hold up other sessions.
func TestCommitOfLostNodeIsAbandoned(t *testing.T) {
	withMigrators(t, false, func(s *scene, both []*migrator) {
		both[0].before = map[commitStep]func(){publishing: func() { s.crash(1) }}
		both[0].commit()
		began := time.Now()
		both[1] = s.newMigrator("y", 2, false) // its ALTER waits
		both[1].commit()
		s.must(both[1].err)
		if waited := time.Since(began); waited > 15*time.Second {
			s.Errorf("the next commit has taken %v", waited)
		}
		s.start(1)
		s.judgeMigrators(both, false)
	})
}

// A commit may work for long, also while some link is broken or another node is cut off. No node may abandon it for that.
func TestSlowCommitIsNotAbandoned(t *testing.T) {
	withMigrators(t, false, func(s *scene, both []*migrator) {
		m := both[0]
		m.before = map[commitStep]func(){publishing: func() {
			prepared := s.world.newest().Preparations()[0].Commit
			for _, fault := range []func() func(){func() func() { return s.deafen(2, 1) }, func() func() { return cutOff(s.host(3)) }} {
				undo := fault()
				s.elapse(20 * time.Second)
				undo()
				s.elapse(10 * time.Second)
			}
			if !s.world.newest().IsPrepared(prepared) {
				s.Error("the commit was abandoned")
			}
		}}
		m.commit()
		s.must(m.err)
	})
}

// impatient is a session with a lock_timeout of a second.
type impatient struct{ *session }

func (impatient) WaitForLease(ctx context.Context) (context.Context, func()) {
	return context.WithTimeoutCause(ctx, time.Second, errLockTimeout)
}

// lock_timeout must end the wait for another commit of the same table, and leave that commit alone.
func TestLockTimeoutEndsWaitForCommit(t *testing.T) {
	withMigrators(t, false, func(s *scene, both []*migrator) {
		first, second := both[0], both[1]
		first.before = map[commitStep]func(){publishing: func() {
			s.elapse(time.Second) // until the second node knows the mark
			_, second.err = commit.Commit{Node: second.node(), Session: impatient{second.session}, Draft: second.draft, Rows: second}.Run(second.ctx)
		}}
		first.commit()
		s.must(first.err)
		if !errors.Is(second.err, errLockTimeout) {
			s.Errorf("the second commit ends with %v", second.err)
		}
	})
}

// A recovered catalog may have lost the entry that has published a commit. So it must keep the tables, and no node may abandon them.
func TestRecoveryKeepsNamelessTables(t *testing.T) {
	withMigrators(t, false, func(s *scene, both []*migrator) {
		m := both[0]
		m.before = map[commitStep]func(){publishing: func() {
			s.elapse(time.Second)
			s.crash(3)
		}}
		m.commit()
		s.must(m.err)
		s.operator().recoverCluster(s.host(3), s.hosts(1, 2))
		s.await("the recovery has ended", func() bool { _, waits := s.world.newest().AwaitsRemaining(); return !waits })
		s.elapse(10 * time.Second)
		for _, d := range m.result.Tables {
			if d.Name != "items" {
				s.wantNotes(fmt.Sprint("lost_and_found_", d.ID), "x")
			}
		}
		if items, _ := s.world.newest().Stream("items"); items.Mark.IsSet() || items.Schema.HasFurtherKeys() {
			s.Errorf("items has kept its trial: %+v", items.Schema.Keys)
		}
	})
}

// A key on a new column has no trial. A writer that hears of it before the sequencer must not get duplicates past it.
func TestWriterHearsOfKeyFirst(t *testing.T) {
	withTables(t, []string{"log"}, func(s *scene) {
		writer, others := s.catalogRoles()
		late, early := others[0], others[1]
		req := tableRequest("items")
		req.Lease = time.Minute // so that the sequencer has no reason to look its table up again
		_, _, err := s.on(late).catalog.Statements.CreateStream(s.Context(), req)
		s.must(err)
		s.must(appendNote(s.Context(), s.host(late).running(), "items", "first"))
		m := s.emptyMigrator("x", early)
		_, err = m.draft.Statements.RedefineColumns(s.Context(), "items", nil, func(schema *state.Schema) error {
			schema.Columns = append(schema.Columns, state.Column{Name: "code", Tag: 1})
			schema.Keys = []state.UniqueKey{{Name: "once", Columns: []int{2}}}
			return nil
		})
		s.must(err)
		defer s.deafen(late, writer)()
		var running sync.WaitGroup
		running.Go(m.commit)
		var items state.Desc
		s.await("the key is published", func() bool { items, _ = m.catalog.Snapshot().Stream("items"); return items.Schema.HasFurtherKeys() })
		code := append(binary.BigEndian.AppendUint32(nil, 1), 1, 'c')
		for range 2 {
			running.Go(func() { _ = appendRow(s.Context(), m.process, items, []byte("same"), code) })
		}
		running.Wait()
		s.wantNotes("items", "first", "same")
	})
}

// TestRemovalInShortPartition fails if a DROP or a RENAME takes a stream from a leader that has claimed it while the statement's
// node was cut off, at whichever step that happens.
func TestRemovalInShortPartition(t *testing.T) {
	for _, c := range []struct {
		name                          string
		renames, independent, isOwned bool
		waits                         bool // the leader's claim begins before the mark, so only its second look-up can find that
	}{
		{name: "DROP"}, {name: "RENAME", renames: true}, {name: "own claim", isOwned: true}, {name: "waiting claim", waits: true},
		{name: "independent", independent: true}, {name: "independent, waiting claim", independent: true, waits: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			led, removed := 0, 0
			for after := time.Duration(0); after < 12*roundTrip; after += roundTrip {
				stageScene(t, calm(3, equal), func(s *scene) {
					req := state.CreateRequest{Name: "s", Options: state.Options{Lease: 20 * time.Second, Independent: state.SwitchTo(c.independent)}}
					d, _, err := s.on(2).catalog.Statements.CreateStream(s.Context(), req)
					s.must(err)
					operator, outcome := s.on(1), make(chan error, 1)
					if c.isOwned {
						operator.options.Lease = time.Second
						_, _, err := operator.claim(s.Context(), "s", engine.Wait)
						s.must(err)
					}
					go func() { outcome <- operator.remove(s.Context(), c.renames) }()
					claimsAfter, claimed := after, make(chan error, 1)
					if c.waits {
						s.await("the stream is reserved", func() bool { return operator.engine.HasClaim(d.ID) })
						claimsAfter = 0
					}
					time.AfterFunc(claimsAfter, func() {
						ctx, cancel := context.WithTimeout(s.Context(), 2500*time.Millisecond)
						defer cancel()
						_, _, err := s.on(2).claim(ctx, "s", engine.Wait)
						claimed <- err
					})
					s.elapse(after)
					heal := cutOff(s.host(1))
					refused := <-claimed
					heal()
					err = <-outcome
					s.elapse(time.Second)
					if now, _ := s.world.newest().Stream("s"); refused == nil && now.ID != d.ID {
						s.Errorf("after a cut at %v, the statement (%v) has taken the stream of a leader", after, err)
					} else if refused == nil {
						led++
					} else if now.ID != d.ID {
						removed++
					}
				})
			}
			// A claim that waits begins when the mark is on its way, so that claim may lose every time.
			if (led == 0 && !c.waits) || removed == 0 {
				t.Errorf("a leader has won %d times, and the statement %d times", led, removed)
			}
		})
	}
}

// remove drops or renames the stream "s", without FORCE.
func (s *session) remove(ctx context.Context, renames bool) error {
	e := commit.NewEviction(s.catalog, s, false)
	defer e.End(ctx)
	removal := commit.Removal{
		Name:    streamS,
		Victims: func(d state.Desc) ([]state.Desc, error) { return []state.Desc{d}, nil },
		Publish: func(guard catalog.Guard, id state.CommitID) (err error) {
			if renames {
				_, err = s.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: "s", Rename: "t", Guard: guard, Commit: id})
			} else {
				_, err = s.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: streamS, Guard: guard, Commit: id})
			}
			return err
		},
	}
	return s.catalog.Preparations.RetryMarked(ctx, nil, func() error { return e.Remove(ctx, removal) })
}
