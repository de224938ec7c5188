package catalog

import (
	"reflect"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

func (l *log) consume(name string, c Consumer) outcome {
	ch := created(name)
	ch.Consumer = &c
	return l.add(ch)
}

// recoverFrom recovers a stream from one copy, which knows its entries up to commit to be committed, and has five more.
func (l *log) recoverFrom(id replication.StreamID, commit replication.EntryID, recovered replication.ConfigNumber) Desc {
	d, _ := l.fold.now.StreamByID(id)
	d = l.add(&streamRecovered{ID: id, From: d.Config.Number, Survivors: []replication.NodeID{11}}).desc
	config := d.Config
	if recovered > 0 { // the copy is from a recovery that the catalog has missed
		config.Number, config.Recovered = recovered, recovered
	}
	return l.add(l.fold.snapshot().goOn(d, remains{11: {{Config: config, Commit: commit, Tail: commit + 5}}})).desc
}

// A position must never be beyond an id that a recovery may have given to another entry.
func TestRewinds(t *testing.T) {
	l := newLog(t)
	l.add(&versionRaised{})
	s := l.add(created("s")).desc
	c := l.consume("c", Consumer{Stream: s.ID, Start: Position{Entry: 95}}).desc
	want := func(ack Position, entry replication.EntryID) {
		t.Helper()
		p, _ := l.fold.now.progress(c.ID, Ack{StartID: c.Consumer.StartID, Position: ack}, c.CreatedAt)
		if p.Entry != entry {
			t.Errorf("%+v is entry %d, want %d", ack, p.Entry, entry)
		}
	}
	first := l.recoverFrom(s.ID, 90, 0).Config.Recovered
	want(Position{Entry: 100}, 90)
	want(Position{Entry: 80}, 80)
	want(Position{Entry: 100, Recovered: first}, 100)
	if p, _ := l.fold.now.progress(c.ID, Ack{}, c.CreatedAt); p.Entry != 90 {
		t.Errorf("the start is entry %d", p.Entry)
	}
	l.wantKind(l.add(&consumerStarted{ID: c.ID, Stream: s.ID, Start: Position{Entry: 95}}), engine.KindInvalid)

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
		l.add(&versionRaised{})
		s := l.add(created("s")).desc
		c := l.consume("c", Consumer{Stream: s.ID, Hold: true, Start: Position{Entry: 9}}).desc
		want := func(first, needed replication.EntryID) {
			t.Helper()
			p, _ := l.fold.now.progress(c.ID, Ack{}, c.CreatedAt)
			if got := l.fold.now.needed(p, first); got != needed {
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
	l.add(&versionRaised{})
	s, other := l.add(created("s")).desc, l.add(created("other")).desc
	c := l.consume("s", Consumer{Stream: s.ID, Hold: true, Start: Position{Entry: 7}}).desc
	slot := l.consume("slot", Consumer{Plugin: "pgoutput"}).desc
	l.wantKind(l.consume("s", Consumer{Stream: other.ID}), engine.KindExists)
	l.wantKind(l.consume("nested", Consumer{Stream: c.ID}), engine.KindInvalid)
	l.add(&consumerStarted{ID: slot.ID, Stream: s.ID})
	l.wantKind(l.add(&consumerStarted{ID: slot.ID, Stream: other.ID}), engine.KindInvalid)
	l.recoverFrom(s.ID, 3, 0)

	saved, err := decodeFold(l.fold.encode())
	if err != nil {
		t.Fatal(err)
	}
	for d := range l.fold.now.Logs() {
		if got, _ := saved.now.Find(d.Ref()); !reflect.DeepEqual(got.Consumer, d.Consumer) || !slices.Equal(got.Rewinds, d.Rewinds) {
			t.Errorf("%s is saved as %+v", d.Label(), got)
		}
	}

	l.fold = saved
	l.wantKind(l.add(&streamDropped{ID: s.ID}), engine.KindConsumed)
	if dropped := l.add(&streamDropped{ID: s.ID, Cascade: true}).consumers; len(dropped) != 1 || dropped[0].ID != c.ID {
		t.Errorf("dropped with the stream: %+v", dropped)
	}
	if left := slices.Collect(l.fold.now.Consumers()); len(left) != 1 || left[0].ID != slot.ID {
		t.Errorf("left: %+v", left)
	}
	l.wantKind(l.consume("late", Consumer{Stream: s.ID}), engine.KindInvalid)
}

// The position of an unconfirmed consumer may be too far, so retention must not go by it.
func TestHoldWhileUnconfirmed(t *testing.T) {
	l := newLog(t)
	l.add(&versionRaised{})
	s := l.add(created("s")).desc
	c := l.consume("c", Consumer{Stream: s.ID, Hold: true, Unconfirmed: true, Start: Position{Entry: 9}}).desc
	p, _ := l.fold.now.progress(c.ID, Ack{}, c.CreatedAt)
	if got := l.fold.now.needed(p, 3); got != 3 {
		t.Errorf("of the entries from 3 it needs %d", got)
	}
}

// A consumer that a recovered catalog has missed must come back as one, in whichever order the nodes search their disks.
func TestFoundInAnyOrder(t *testing.T) {
	const stream, id = firstStream + 100, firstStream + 101
	shared := &streamFound{ID: stream, Node: 11, Was: &Desc{Name: "s", Shared: true}}
	consumer := &streamFound{ID: id, Node: 12, Was: &Desc{Name: "c", Consumer: &Consumer{Stream: stream}}}
	for what, order := range map[string][]*streamFound{
		"the stream first":                     {shared, consumer},
		"the consumer first":                   {consumer, shared},
		"a node without a saved catalog first": {{ID: stream, Node: 12}, {ID: id, Node: 11}, consumer, shared},
		"that node last":                       {consumer, shared, {ID: stream, Node: 12}, {ID: id, Node: 11}},
	} {
		l := withQuota(t)
		l.add(&clusterRecovered{Survivor: 11, System: 5, Lost: []replication.NodeID{13}, Gathers: true})
		for _, found := range order {
			l.add(found)
			l.saveAndLoad()
		}
		s := l.fold.snapshot()
		streams, consumers := slices.Collect(s.Streams()), slices.Collect(s.ConsumersOf(stream))
		if len(streams) != 1 || !streams[0].Shared || s.StreamsOn(11)+s.StreamsOn(12) != 2 {
			t.Errorf("%s: the streams are %+v", what, streams)
		}
		if len(consumers) != 1 || consumers[0].Name != "c" || !consumers[0].Consumer.Unconfirmed || !consumers[0].Gathers() {
			t.Errorf("%s: the consumers are %+v", what, consumers)
		}
	}
}

// A reader that creates its consumer again must be warned after each kind of recovery, and not before.
func TestMayHaveLostConsumers(t *testing.T) {
	l := withQuota(t)
	s, other := l.add(created("s")).desc, l.add(created("other")).desc
	s = l.recoverFrom(s.ID, 3, 0)
	if !l.fold.now.MayHaveLostConsumers(s) || l.fold.now.MayHaveLostConsumers(other) {
		t.Error("the recovery of one stream does not count for exactly that one")
	}
	l.add(&clusterRecovered{Survivor: 11, System: 5, Lost: []replication.NodeID{12, 13}, Gathers: true})
	if later := l.add(created("later")).desc; !l.fold.now.MayHaveLostConsumers(later) {
		t.Error("the recovery of the catalog does not count")
	}
}
