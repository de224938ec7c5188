package state

import (
	"reflect"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

func (l *log) consume(name string, c Consumer) Outcome {
	ch := created(name)
	ch.Consumer = &c
	return l.add(ch)
}

// recoverFrom recovers a stream from one copy, which knows its entries up to commit to be committed, and has five more.
func (l *log) recoverFrom(id replication.StreamID, commit replication.EntryID, recovered replication.ConfigNumber) Desc {
	d, _ := l.fold.now.StreamByID(id)
	d = l.add(&StreamRecovered{ID: id, From: d.Config.Number, Survivors: []replication.NodeID{11}}).Desc
	config := d.Config
	if recovered > 0 { // the copy is from a recovery that the catalog has missed
		config.Number, config.Recovered = recovered, recovered
	}
	return l.add(l.fold.Snapshot().Resume(d, Remains{11: {{Config: config, Commit: commit, Tail: commit + 5}}}, nil)).Desc
}

// A position must never be beyond an id that a recovery may have given to another entry.
func TestRewinds(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	s := l.add(created("s")).Desc
	c := l.consume("c", Consumer{Stream: s.ID, Start: Position{Entry: 95}}).Desc
	want := func(ack Position, entry replication.EntryID) {
		t.Helper()
		p, _ := l.fold.now.Progress(c.ID, Ack{StartID: c.Consumer.StartID, Position: ack}, c.CreatedAt)
		if p.Entry != entry {
			t.Errorf("%+v is entry %d, want %d", ack, p.Entry, entry)
		}
	}
	first := l.recoverFrom(s.ID, 90, 0).Config.Recovered
	want(Position{Entry: 100}, 90)
	want(Position{Entry: 80}, 80)
	want(Position{Entry: 100, Recovered: first}, 100)
	if p, _ := l.fold.now.Progress(c.ID, Ack{}, c.CreatedAt); p.Entry != 90 {
		t.Errorf("the start is entry %d", p.Entry)
	}
	l.wantKind(l.add(&ConsumerStarted{ID: c.ID, Stream: s.ID, Start: Position{Entry: 95}}), api.KindInvalid)

	second := l.recoverFrom(s.ID, 120, 0).Config.Recovered
	want(Position{Entry: 100}, 90)
	want(Position{Entry: 130, Recovered: first}, 120)
	want(Position{Entry: 130, Recovered: 77}, 0)

	l.recoverFrom(s.ID, 200, 77)
	want(Position{Entry: 130, Recovered: second}, 0)
}

// Retention must not take the unacknowledged entries of a consumer that a recovery has put behind the first one kept.
func TestHoldAfterRecovery(t *testing.T) {
	for _, recovered := range []string{"consumer", "stream"} {
		l := newLog(t)
		l.add(&VersionRaised{})
		s := l.add(created("s")).Desc
		c := l.consume("c", Consumer{Stream: s.ID, Hold: true, Start: Position{Entry: 9}}).Desc
		want := func(first, needed replication.EntryID) {
			t.Helper()
			p, _ := l.fold.now.Progress(c.ID, Ack{}, c.CreatedAt)
			if got := l.fold.now.NextNeeded(p, first); got != needed {
				t.Errorf("%s: of the entries from %d it needs %d, want %d", recovered, first, got, needed)
			}
		}
		want(11, 10) // it is lost, and holds nothing
		l.recoverFrom(map[string]replication.StreamID{"consumer": c.ID, "stream": s.ID}[recovered], 9, 0)
		want(11, 11)
		want(5, 10)
	}
}

// A stream must not be dropped from under its consumers by accident, and a saved catalog must keep them.
func TestFoldConsumers(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	s, other := l.add(created("s")).Desc, l.add(created("other")).Desc
	c := l.consume("s", Consumer{Stream: s.ID, Hold: true, Start: Position{Entry: 7}}).Desc
	slot := l.consume("slot", Consumer{Plugin: "pgoutput"}).Desc
	l.wantKind(l.consume("s", Consumer{Stream: other.ID}), api.KindExists)
	l.wantKind(l.consume("nested", Consumer{Stream: c.ID}), api.KindInvalid)
	l.add(&ConsumerStarted{ID: slot.ID, Stream: s.ID})
	l.wantKind(l.add(&ConsumerStarted{ID: slot.ID, Stream: other.ID}), api.KindInvalid)
	l.recoverFrom(s.ID, 3, 0)

	saved, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for d := range l.fold.now.Logs() {
		if got, _ := saved.now.Find(d.Ref()); !reflect.DeepEqual(got.Consumer, d.Consumer) || !slices.Equal(got.Rewinds, d.Rewinds) {
			t.Errorf("%s is saved as %+v", d.Label(), got)
		}
	}

	l.fold = saved
	l.wantKind(l.add(&StreamDropped{ID: s.ID}), api.KindConsumed)
	if dropped := l.add(&StreamDropped{ID: s.ID, Cascade: true}).Consumers; len(dropped) != 1 || dropped[0].ID != c.ID {
		t.Errorf("dropped with the stream: %+v", dropped)
	}
	if left := slices.Collect(l.fold.now.Consumers()); len(left) != 1 || left[0].ID != slot.ID {
		t.Errorf("left: %+v", left)
	}
	l.wantKind(l.consume("late", Consumer{Stream: s.ID}), api.KindInvalid)
}

// The position of an unconfirmed consumer may be too far, so retention must not go by it.
func TestHoldWhileUnconfirmed(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	s := l.add(created("s")).Desc
	c := l.consume("c", Consumer{Stream: s.ID, Hold: true, Unconfirmed: true, Start: Position{Entry: 9}}).Desc
	p, _ := l.fold.now.Progress(c.ID, Ack{}, c.CreatedAt)
	if got := l.fold.now.NextNeeded(p, 3); got != 3 {
		t.Errorf("of the entries from 3 it needs %d", got)
	}
}

// A consumer that a recovered catalog has missed must come back as one, in whichever order the nodes search their disks.
func TestFoundInAnyOrder(t *testing.T) {
	const stream, id = firstStream + 100, firstStream + 101
	shared := &StreamFound{ID: stream, Node: 11, Was: &Desc{Name: "s", Shared: true}}
	consumer := &StreamFound{ID: id, Node: 12, Was: &Desc{Name: "c", Consumer: &Consumer{Stream: stream}}}
	for what, order := range map[string][]*StreamFound{
		"the stream first":                     {shared, consumer},
		"the consumer first":                   {consumer, shared},
		"a node without a saved catalog first": {{ID: stream, Node: 12}, {ID: id, Node: 11}, consumer, shared},
		"that node last":                       {consumer, shared, {ID: stream, Node: 12}, {ID: id, Node: 11}},
	} {
		l := withQuota(t)
		l.add(&ClusterRecovered{Survivor: 11, System: 5, Lost: []replication.NodeID{13}, ComparesCopies: true})
		for _, found := range order {
			l.add(found)
			l.saveAndLoad()
		}
		s := l.fold.Snapshot()
		streams, consumers := slices.Collect(s.Streams()), slices.Collect(s.ConsumersOf(stream))
		if len(streams) != 1 || !streams[0].Shared || s.StreamsOn(11)+s.StreamsOn(12) != 2 {
			t.Errorf("%s: the streams are %+v", what, streams)
		}
		if len(consumers) != 1 || consumers[0].Name != "c" || !consumers[0].Consumer.Unconfirmed || !consumers[0].IsRecovering() {
			t.Errorf("%s: the consumers are %+v", what, consumers)
		}
	}
}
