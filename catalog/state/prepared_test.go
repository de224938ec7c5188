package state

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// preparedLog is a log in which the commit 7 of this transaction is prepared:
//
//	CREATE TABLE fresh (id serial, UNIQUE (id)) WITH (retention = '1h'); INSERT INTO fresh …
//	ALTER TABLE items ADD UNIQUE (a), ADD CHECK (…)
type preparedLog struct {
	*log
	before, nameless Desc // items and fresh
	entry            *TablesChanged
}

func newTable(name string, s Schema) *StreamCreated {
	c := created(name)
	s.Table, s.Columns = true, []Column{{Name: "a"}}
	c.Schema, c.Shared = &s, true
	return c
}

func newPreparedLog(t *testing.T) preparedLog {
	l := preparedLog{log: newestLog(t)}
	l.before = l.add(newTable("items", Schema{})).Desc
	fresh := newTable("fresh", Schema{Counter: &Counter{Column: 1, Start: 5}, Keys: []UniqueKey{{Name: "fresh_key", Columns: []int{1}}}})
	fresh.Retention.Age = time.Hour
	check, key := Check{Name: "c", Condition: Expression{{Text: "(true)"}}}, UniqueKey{Name: "k", Columns: []int{1}}
	altered, err := Redefined(l.before, func(s *Schema) error {
		s.Checks, s.Keys = []Check{check}, []UniqueKey{key}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	view, _ := l.fold.Snapshot().Try(fresh, rights.Bootstrap)
	view, _ = view.Try(altered, rights.Bootstrap)
	created := view.Draft().Tables()[1] // after the existing one
	m := MarkingOf(&l.before, false)
	check.Name, check.Fenced, key.Name = "c_trial", true, "k_trial"
	m.Checks, m.Keys = []Check{check}, []UniqueKey{key}
	l.nameless = l.must(&CommitPrepared{Commit: 7, Node: 11, Tables: []StreamCreated{created.Creation()}, Marks: []Marking{m}}).Tables[0].Desc
	l.entry = view.Draft().Entry(7, map[replication.StreamID]replication.StreamID{created.ID(): l.nameless.ID})
	l.saveAndLoad()
	return l
}

// apply is add for a change that is not read back exactly as it was written.
func (l *log) apply(c Change) Outcome {
	_, read, err := DecodeChange(EncodeChange(VersionNewest, 0, c))
	if err != nil {
		l.t.Fatal(err)
	}
	return l.add(read)
}

func (l *log) must(c Change) Outcome {
	l.t.Helper()
	out := l.apply(c)
	if out.Err != nil {
		l.t.Fatal(out.Err)
	}
	return out
}

func (l preparedLog) items() Desc {
	d, _ := l.fold.now.Stream("items")
	return d
}

// Nothing but its id may lead to a nameless table, and no job may meet its options, before it is published.
func TestNamelessTable(t *testing.T) {
	l := newPreparedLog(t)
	s, id := l.fold.Snapshot(), l.nameless.ID
	d, _ := s.StreamByID(id)
	_, byName := s.Stream("")
	_, byOID := s.StreamByOID(OID(id))
	_, byIndex := s.StreamOfIndex("fresh_key")
	byRights := slices.ContainsFunc(slices.Collect(rightsStreams{s}.All()), func(r rights.Stream) bool { return r.ID == id })
	if byName || byOID || byIndex || byRights || s.Len() != 1 || s.Owned(rights.Bootstrap) != 1 || s.WithSequence("_a_seq") != nil || d.Retention.Age != 0 {
		t.Errorf("the table shows: %+v", d)
	}
	if !slices.ContainsFunc(slices.Collect(s.Logs()), func(d Desc) bool { return d.ID == id }) {
		t.Error("a node that starts would not host the table")
	}
	l.must(l.entry)
	s = l.fold.Snapshot()
	d, _ = s.StreamOfIndex("fresh_key")
	if d.ID != id || d.Name != "fresh" || d.Mark.IsSet() || d.Retention.Age != time.Hour || d.Counted.Last != 4 ||
		s.Owned(rights.Bootstrap) != 2 || len(s.WithSequence("fresh_a_seq")) != 1 || len(s.Preparations()) > 0 {
		t.Errorf("the table is published as %+v", d)
	}
}

// Of the two endings of a commit, only the first may count.
func TestCommitEndsOnce(t *testing.T) {
	l := newPreparedLog(t)
	if out := l.must(&CommitAbandoned{7}); !slices.Equal(out.Abandoned, []replication.StreamID{l.nameless.ID}) {
		t.Errorf("the replicas of %v are deleted", out.Abandoned)
	}
	if err := l.apply(l.entry).Err; !errors.Is(err, ErrAbandoned) || l.fold.now.Has(l.nameless.ID) || l.items().Schema.HasFurtherKeys() {
		t.Errorf("an abandoned commit gets %v, and leaves %+v", err, l.items().Schema)
	}
	l = newPreparedLog(t)
	l.must(l.entry)
	if out := l.apply(&CommitAbandoned{7}); out.Err == nil || out.Abandoned != nil || !slices.Equal(names(&l.fold.now), []string{"fresh", "items"}) {
		t.Errorf("a published commit is abandoned: %+v", out)
	}
}

// The trial check must go on fencing older rows, and the check that takes its place must not fence those of the trial.
func TestPublishedRules(t *testing.T) {
	l := newPreparedLog(t)
	tried := l.items()
	if listed := tried.ListedSchema(); !listed.Equal(l.before.Schema) || tried.Indexes != nil {
		t.Errorf("the trial rules are listed: %+v", listed)
	}
	l.must(l.entry)
	d := l.items()
	trial, check := d.Schema.Checks[0], d.Schema.Checks[1]
	if !trial.Dropped || !trial.Fenced || check.Dropped || check.Fenced || check.NotValid || check.Since <= trial.Since {
		t.Errorf("the checks are %+v", d.Schema.Checks)
	}
	if keys := d.Schema.FurtherKeys(); len(keys) != 1 || keys[0].NotValid || len(d.Indexes) != 1 || d.Indexes[0].Key != keys[0].Number || d.Indexes[0].Name != "k" {
		t.Errorf("the keys %+v have the indexes %+v", d.Schema.Keys, d.Indexes)
	}
	if !d.Schema.Extends(tried.Schema) {
		t.Error("a query that has begun during the trial cannot go on")
	}
}

// A backup during a commit must have nothing of it, and the next one must pass for its continuation.
func TestDumpDuringCommit(t *testing.T) {
	for name, ending := range map[string]func(preparedLog) Change{
		"published": func(l preparedLog) Change { return l.entry },
		"abandoned": func(preparedLog) Change { return &CommitAbandoned{7} },
	} {
		l := newPreparedLog(t)
		l.add(created("later"))
		dump := l.fold.now.Dump(time.Time{})
		saved := dump.Streams[0].Schema
		if len(dump.Streams) != 2 || dump.Settled >= l.nameless.ID || saved.HasFurtherKeys() || saved.CheckIndex("c_trial") >= 0 {
			t.Errorf("the dump is %+v, with %+v", dump, saved)
		}
		l.must(ending(l))
		then := l.items().Schema.clone()
		if !then.Extends(saved) {
			t.Errorf("%s, the table has %+v, which does not continue the backup", name, then)
		}
		during := time.UnixMicro(saved.Checks[0].Since)
		then.RewindChecks(during, saved)
		then.RewindKeys(during)
		if then.HasFurtherKeys() || then.CheckIndex("c_trial") >= 0 {
			t.Errorf("%s, a restore to the time of the commit has %+v", name, then)
		}
	}
}

// A change that passed a mark would put its rules behind the trial rules, or give a consumer to a stream that is leaving.
func TestMarkHoldsChangesBack(t *testing.T) {
	l := newPreparedLog(t)
	id, leaving := l.before.ID, l.add(created("leaving")).Desc
	l.must(&CommitPrepared{Commit: 8, Node: 12, Marks: []Marking{MarkingOf(&leaving, true)}})
	reader := created("reader")
	reader.Consumer = &Consumer{Stream: leaving.ID}
	for _, c := range []Change{
		&StreamDropped{ID: id}, &StreamDropped{ID: id, Commit: 8}, &StreamAltered{ID: id, Name: "other"}, &StreamDefined{Altered: StreamAltered{ID: id}},
		&ColumnsAltered{ID: id}, &ColumnsRedefined{ID: id}, &IndexCreated{ID: id}, &IndexDropped{ID: id}, &IndexLabeled{ID: id},
		&TablesChanged{Tables: []TableChange{{ID: id}}}, &CommitPrepared{Commit: 9, Marks: []Marking{MarkingOf(&l.before, true)}}, reader,
	} {
		if err := l.apply(c).Err; !errors.As(err, new(*MarkedError)) {
			t.Errorf("%T gets %v", c, err)
		}
	}
	reader.Consumer.Stream = id
	l.must(reader)
	if d := l.must(&StreamAltered{ID: leaving.ID, Name: "left", Commit: 8}).Desc; d.Name != "left" || l.fold.now.IsPrepared(8) {
		t.Errorf("the rename leaves %+v", l.fold.now.Preparations())
	}
}

// The planner of moves must not wait for a long validation, and the commit must keep the members that it has chosen.
func TestMovesPassMark(t *testing.T) {
	l := newPreparedLog(t)
	members := l.before.Config.Members[:1]
	for _, d := range []Desc{l.before, l.nameless} {
		l.must(d.retry(members))
	}
	out := l.apply(l.entry)
	if out.Err != nil {
		t.Fatal(out.Err)
	}
	for _, table := range out.Tables {
		if d := table.Desc; d.Config.Number == 1 || !slices.Equal(d.Config.Members, members) {
			t.Errorf("%q has %+v", d.Name, d.Config)
		}
	}
}

// max_streams counts the tables of a commit when it is published, after its drops. A superuser's gift does not count.
func TestPublishedWithinQuota(t *testing.T) {
	l := withQuota(t)
	first := l.add(ofAnna("first")).Desc
	l.add(ofAnna("second"))
	nameless := l.must(&CommitPrepared{Commit: 7, Node: 11, Tables: []StreamCreated{*ofAnna("")}}).Tables[0].Desc
	named := TableChange{Created: ofAnna("third"), Nameless: nameless.ID}
	l.wantKind(l.apply(&TablesChanged{Commit: 7, Tables: []TableChange{named}}), api.KindQuota)
	l.must(&TablesChanged{Commit: 7, Tables: []TableChange{named, {ID: first.ID, From: first.tableSum(), Dropped: true}}})
	l.must(&TablesChanged{Tables: []TableChange{{Created: ofAnna("gift"), BeyondQuota: true}}})
	if got := names(&l.fold.now); !slices.Equal(got, []string{"gift", "second", "third"}) {
		t.Errorf("anna has %v", got)
	}
}

// A table that was restored beside its original must be able to replace it in one transaction, and then has its key's name.
func TestCopyReplacesOriginal(t *testing.T) {
	for _, dropsFirst := range []bool{true, false} {
		l := newestLog(t)
		original := l.add(newTable("orders", Schema{Keys: []UniqueKey{{Name: "once", Columns: []int{1}}}})).Desc
		restored := original
		restored.ID, restored.Name = 99, "restored"
		l.fold.put(&restored)
		changes := []Change{&StreamDropped{ID: original.ID}, &StreamAltered{ID: 99, Name: "orders"}}
		if !dropsFirst {
			changes = []Change{&StreamAltered{ID: original.ID, Name: "former"}, changes[1], changes[0]}
		}
		view := l.fold.Snapshot()
		for _, c := range changes {
			view, _ = view.Try(c, rights.Bootstrap)
		}
		l.must(view.Draft().Entry(0, nil))
		if d, _ := l.fold.now.StreamOfIndex("once"); d.ID != 99 || d.Name != "orders" {
			t.Errorf("the key's name belongs to %+v", d)
		}
	}
}
