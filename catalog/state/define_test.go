package state

import (
	"testing"
	"time"
)

// definedFrom returns an entry that adds a column to the stream of withIndependent, and sets some options.
func definedFrom(d Desc, o Options) *StreamDefined {
	return &StreamDefined{From: d.DefinitionSum(), Altered: StreamAltered{ID: d.ID, Named: d.Name, Options: o},
		Columns: &Schema{Columns: []Column{{Name: "a"}, {Name: "b", Tag: 1}}}}
}

// An entry that is refused for any of its parts must change nothing.
func TestDefineIsAtomic(t *testing.T) {
	for name, spoil := range map[string]func(*StreamDefined){
		"option":  func(c *StreamDefined) { c.Altered.Local.Age = time.Hour }, // there is no archive
		"members": func(c *StreamDefined) { c.Altered.Place = &PlaceAltered{From: 7} },
		"columns": func(c *StreamDefined) { c.Columns.Columns[1].Name = "a" },
		"name":    func(c *StreamDefined) { c.Altered.Named = "other" },
	} {
		l, id, _ := withIndependent(t)
		d, _ := l.fold.now.StreamByID(id)
		change := definedFrom(d, Options{Metrics: On})
		spoil(change)
		err := l.add(change).Err
		if d, _ = l.fold.now.StreamByID(id); err == nil || d.Metrics == On || len(d.Schema.Columns) != 1 {
			t.Errorf("%s: %v, and the stream is %+v", name, err, d)
		}
	}
}

// A definition must not undo a change that it has not seen, and a node that has restarted must judge it alike.
func TestDefineIsConditional(t *testing.T) {
	l, id, _ := withIndependent(t)
	before, _ := l.fold.now.StreamByID(id)
	after := l.add(&StreamAltered{ID: id, Options: Options{Retention: Retention{Age: time.Hour}}}).Desc
	if err := l.add(definedFrom(before, Options{Retention: Retention{Age: time.Minute}})).Err; err != ErrMovedOn {
		t.Errorf("an overtaken definition: %v", err)
	}
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for d := range l.fold.now.Logs() {
		if loaded, _ := saved.now.StreamByID(d.ID); loaded.DefinitionSum() != d.DefinitionSum() {
			t.Errorf("%s has another sum after a restart", d.Name)
		}
	}
	if out := l.add(definedFrom(after, Options{})); out.Err != nil || len(out.Desc.Schema.Columns) != 2 || len(out.Pending) != 1 {
		t.Errorf("a current definition: %+v", out)
	}
}

// A node must know after a restart that a limit was removed.
func TestDefineRemembersLiftedLimits(t *testing.T) {
	l, id, _ := withIndependent(t)
	limits := Retention{Age: time.Hour, Bytes: 1 << 30}
	for _, change := range []Retention{limits, {Age: NoLimit}, {Age: NoLimit, Bytes: NoLimit}} {
		l.add(&StreamAltered{ID: id, Options: Options{Retention: change}})
	}
	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := saved.now.StreamByID(id); d.FormerRetention != limits {
		t.Errorf("the former limits are %+v", d.FormerRetention)
	}
}

// Only a change of a limit may replace its former value, or an unrelated ALTER would hide an older definition.
func TestDefineRemembersFormerLimit(t *testing.T) {
	l, id, _ := withIndependent(t)
	l.fold.raiseTo(Version14)
	for _, step := range []struct{ change, former Retention }{
		{Retention{Age: 90}, Retention{Age: NoLimit}},
		{Retention{Age: 30}, Retention{Age: 90}},
		{Retention{}, Retention{Age: 90}},
		{Retention{Age: 30, Bytes: 5}, Retention{Age: 90, Bytes: NoLimit}},
		{Retention{Age: NoLimit}, Retention{Age: 30, Bytes: NoLimit}},
		{Retention{Age: 30}, Retention{Age: 30, Bytes: NoLimit}},
	} {
		l.add(&StreamAltered{ID: id, Options: Options{Retention: step.change}})
		saved, err := decodeFold(l.fold.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if d, _ := saved.now.StreamByID(id); d.FormerRetention != step.former {
			t.Errorf("after %+v, the former limits are %+v", step.change, d.FormerRetention)
		}
	}
}

// A recovery turns the limits off. Unless they count as removed, programs that state them fail, or set them again.
func TestRecoveryRemovesLimits(t *testing.T) {
	l := newestLog(t)
	s := created("s")
	s.Retention = Retention{Age: time.Hour, Bytes: 1 << 30}
	id := l.add(s).Desc.ID
	l.fold.recoverCluster(&ClusterRecovered{Survivor: 11, System: RecoveryGap, ComparesCopies: true})
	if d, _ := l.fold.now.StreamByID(id); d.RemovedRetention() != s.Retention {
		t.Errorf("the removed limits are %+v", d.RemovedRetention())
	}
}
