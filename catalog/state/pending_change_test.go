package state

import (
	"errors"
	"testing"

	"github.com/walle-log/walle/replication"
)

// withIndependent returns a log with the independent stream "s", and its consumer "c".
func withIndependent(t *testing.T) (l *log, stream, consumer replication.StreamID) {
	l = newLog(t)
	l.fold.raiseTo(Version9)
	s, c := created("s"), created("c")
	s.Independent, s.Schema = On, &Schema{Columns: []Column{{Name: "a"}}}
	stream = l.add(s).Desc.ID
	c.Consumer = &Consumer{Stream: stream}
	return l, stream, l.add(c).Desc.ID
}

func (l *log) enforce(mark PendingChange) {
	l.add(&ChangesEnforced{ID: mark.ID, Lineage: l.fold.now.Lineage(), Through: mark.Last})
}

// A change without a mark would succeed while members that are cut off go on confirming the old definition.
func TestPendingMarks(t *testing.T) {
	_, s, c := withIndependent(t)
	for name, test := range map[string]struct {
		change Change
		marks  int
	}{
		"rename":          {&StreamAltered{ID: s, Name: "t"}, 1},
		"option":          {&StreamAltered{ID: s, Options: Options{Independent: Off}}, 1},
		"column":          {&ColumnsAltered{ID: s, Rename: ColumnRename{"a", "b"}}, 1},
		"fence":           {&WriterSettled{ID: s, Writer: 1}, 1},
		"cascade":         {&StreamDropped{ID: s, Cascade: true}, 2},
		"restart":         {&ConsumerStarted{ID: c, Stream: s}, 1},
		"consumer's name": {&StreamAltered{ID: c, Name: "d"}, 1},
		"consumer's drop": {&StreamDropped{ID: c}, 1},
		"members":         {&StreamAltered{ID: s, Place: &PlaceAltered{From: 1, Pinned: true}}, 0},
	} {
		l, _, _ := withIndependent(t)
		before := l.fold.now.version
		out := l.add(test.change)
		saved, err := decodeFold(l.fold.Encode())
		if err != nil || out.Err != nil || len(out.Pending) != test.marks || saved.now.pending.Len() != test.marks {
			t.Fatalf("%s: %d marks, want %d: %v, %v", name, len(out.Pending), test.marks, out.Err, err)
		}
		for _, mark := range out.Pending {
			if !saved.now.ChangedSince(mark.ID, before) {
				t.Errorf("%s: a node that knows the change confirms an older catalog", name)
			}
		}
	}
}

// Members that have not heard that the option is off still confirm names, also those of consumers.
func TestPendingOutlastsOption(t *testing.T) {
	l, s, c := withIndependent(t)
	off := l.add(&StreamAltered{ID: s, Options: Options{Independent: Off}})
	if l.add(&StreamDropped{ID: c}).Pending == nil {
		t.Error("a change has no mark, although turning the option off is pending")
	}
	l.enforce(off.Pending[0])
	if l.add(&StreamDropped{ID: s}).Pending != nil {
		t.Error("a change has a mark, although the option is off")
	}
}

// Completing one change must free its name, and must not complete a later change, or one of a recovered catalog.
func TestPendingNames(t *testing.T) {
	l, s, c := withIndependent(t)
	l.add(&StreamDropped{ID: c})
	first := l.add(&StreamAltered{ID: s, Name: "t"})
	second := l.add(&StreamAltered{ID: s, Name: "u"})
	l.enforce(first.Pending[0])
	l.add(&ChangesEnforced{ID: s, Lineage: l.fold.now.Lineage() + 1, Through: second.Pending[0].Last})
	other, consumer := l.add(created("s")), created("c")
	consumer.Consumer = &Consumer{Stream: other.Desc.ID}
	for _, taker := range []Change{created("t"), &StreamAltered{ID: other.Desc.ID, Name: "t"}, consumer} {
		if err := l.add(taker).Err; !errors.Is(err, ErrNamePending) {
			t.Errorf("%+v: %v", taker, err)
		}
	}
	if err := l.add(&StreamAltered{ID: s, Name: "t"}).Err; err != nil {
		t.Errorf("the stream cannot take its own name back: %v", err)
	}
}
