package state

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/fuzztest"
)

// log is a system stream whose entries a test writes itself.
type log struct {
	t    testing.TB
	fold *Fold
	next RequestID
}

func newLog(t testing.TB) *log {
	return &log{t: t, fold: NewFold([]Node{{ID: 11, Name: "n1"}, {ID: 13, Name: "n3"}, {ID: 12, Name: "n2"}})}
}

// add appends c as a new request and applies it to the fold.
func (l *log) add(c Change) Outcome {
	l.next++
	return l.addAs(l.next, c)
}

func (l *log) addAs(req RequestID, c Change) Outcome {
	l.t.Helper()
	e := &replication.Entry{ID: l.fold.now.version + 1, AppendedAt: 1e15, Data: EncodeChange(VersionNewest, req, c)}
	_, got, out, err := l.fold.Apply(e)
	if err != nil {
		l.t.Fatal(err)
	}
	if !reflect.DeepEqual(got, c) {
		l.t.Fatalf("decoded %+v, encoded %+v", got, c)
	}
	return out
}

func (l *log) wantKind(out Outcome, kind api.Kind) {
	l.t.Helper()
	if out.Err == nil || api.KindOf(out.Err) != kind {
		l.t.Fatalf("outcome %v, want %v", out.Err, kind)
	}
}

func names(s *Snapshot) []string {
	var list []string
	for d := range s.Streams() {
		list = append(list, d.Name)
	}
	return list
}

func created(name string) *StreamCreated {
	return &StreamCreated{Name: name, Members: []replication.NodeID{11, 12, 13}, Options: Options{Lease: LeaseDefault}}
}

// The effect of an entry must depend only on the entries before it. Otherwise two nodes
// could have two different catalogs.
func TestFold(t *testing.T) {
	l := newLog(t)
	a := l.add(created("a")).Desc
	if want := replication.StreamID(1 + firstStream); a.ID != want {
		t.Fatalf("first stream has id %d, want %d", a.ID, want)
	}
	l.wantKind(l.add(created("a")), api.KindExists)
	b := l.add(created("b")).Desc
	l.wantKind(l.add(&StreamAltered{ID: b.ID, Name: "a"}), api.KindExists)
	if d := l.add(&StreamAltered{ID: b.ID, Name: "c", Options: Options{Lease: time.Second}}).Desc; d.Name != "c" || d.Lease != time.Second || d.ID != b.ID {
		t.Fatalf("altered to %+v", d)
	}
	if d := l.add(&StreamAltered{ID: b.ID, Options: Options{Lease: time.Minute}}).Desc; d.Name != "c" || d.Lease != time.Minute {
		t.Fatalf("altered to %+v", d)
	}
	l.add(&StreamDropped{ID: a.ID})
	l.wantKind(l.add(&StreamDropped{ID: a.ID}), api.KindNoStream)
	l.wantKind(l.add(&StreamAltered{ID: a.ID, Name: "x"}), api.KindNoStream)
	if again := l.add(created("a")).Desc; again.ID <= b.ID {
		t.Fatalf("stream id %d was used before", again.ID)
	}
	l.wantKind(l.add(&StreamCreated{Name: "z", Members: []replication.NodeID{11, 99}}), api.KindInvalid)

	s := l.fold.Snapshot()
	if got := names(s); !slices.Equal(got, []string{"a", "c"}) {
		t.Fatalf("streams %v", got)
	}
	if s.Version() != 11 {
		t.Fatalf("version %d after 11 entries", s.Version())
	}
}

// A change must match the stream's id and its name. With only one of them, a statement
// could drop or rename a stream that it did not mean.
func TestFoldAsksForNameAndID(t *testing.T) {
	l := newLog(t)
	old := l.add(created("jobs")).Desc
	l.add(&StreamAltered{ID: old.ID, Name: "archive", Named: "jobs"})
	l.add(created("jobs"))
	l.wantKind(l.add(&StreamDropped{ID: old.ID, Named: "jobs"}), api.KindNoStream)
	l.wantKind(l.add(&StreamAltered{ID: old.ID, Name: "x", Named: "jobs"}), api.KindNoStream)
	if got := names(l.fold.Snapshot()); !slices.Equal(got, []string{"archive", "jobs"}) {
		t.Fatalf("streams %v", got)
	}
	if out := l.add(&StreamDropped{ID: old.ID, Named: "archive"}); out.Err != nil {
		t.Fatal(out.Err)
	}
}

// The cluster's version must not rise before every node supports it, and must never fall,
// because there may be entries of that version.
func TestClusterVersion(t *testing.T) {
	l := newLog(t)
	announce := func(id replication.NodeID, newest, want ClusterVersion) {
		t.Helper()
		l.add(&NodeAnnounced{Node{ID: id, Name: fmt.Sprint("n", id-10), Version: "v1", Newest: newest}})
		if got := l.fold.Snapshot().ClusterVersion(); got != want {
			t.Fatalf("cluster version %d after n%d announced %d, want %d", got, id-10, newest, want)
		}
	}
	announce(11, VersionNewest, VersionFirst)
	announce(12, VersionNewest, VersionFirst)
	announce(13, 0, VersionFirst) // a node of the first release
	announce(13, VersionNewest, VersionNewest)
	announce(13, 0, VersionNewest)
}

// Where a node stands must be saved, but not before all nodes can read it.
func TestNodePlace(t *testing.T) {
	l := newLog(t)
	n := Node{ID: 11, Name: "n1", Region: "eu", Zone: "eu-a"}
	l.add(&NodeAnnounced{n})
	for cluster, want := range map[ClusterVersion]Node{VersionMembership: {ID: 11, Name: "n1"}, VersionPlacement: n} {
		l.fold.now.cluster = cluster
		back, err := decodeFold(l.fold.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := back.now.NodeByID(11); got != want {
			t.Errorf("saved by cluster version %d: %+v", cluster, got)
		}
		if _, c, err := DecodeChange(EncodeChange(cluster, 1, &NodeAnnounced{n})); err != nil || c.(*NodeAnnounced).Node != want {
			t.Errorf("announced in cluster version %d: %+v, %v", cluster, c, err)
		}
	}
}

// The first release shows a node's announced versions unchanged, so they must be readable
// text. A program's name that looks similar must not be changed.
func TestAnnouncedVersion(t *testing.T) {
	n := Node{Version: "v1.2.0", Newest: 2}
	if got := n.announcedVersion(); got != "v1.2.0 (cluster version 2)" {
		t.Fatal(got)
	}
	for _, text := range []string{"", "v1", "v1 (cluster version 2) x", "v1 (cluster version two)", "v1 (cluster version 7)"} {
		n.setAnnouncedVersion(text)
		if got := n.announcedVersion(); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

// A retry must have no effect if the first try was applied, even if its effect has been
// undone since.
func TestFoldCountsRequestOnce(t *testing.T) {
	l := newLog(t)
	first := l.addAs(77, created("a"))
	l.add(&StreamDropped{ID: first.Desc.ID})
	if out := l.addAs(77, created("a")); !out.Repeats {
		t.Fatalf("retry did %+v", out)
	}
	if s := l.fold.Snapshot(); s.Len() != 0 {
		t.Fatalf("the dropped stream is back: %v", names(s))
	}
}

func TestFoldNodes(t *testing.T) {
	l := newLog(t)
	l.add(&NodeAnnounced{Node{ID: 12, Name: "n2", PeerAddr: "h2:7433", SQLAddr: "h2:7432", Version: "1"}})
	l.add(&NodeAnnounced{Node{ID: 14, Name: "n0"}})
	l.wantKind(l.add(&NodeAnnounced{Node{ID: 15, Name: "n2"}}), api.KindExists)
	s := l.fold.Snapshot()
	var got []string
	for _, n := range s.Nodes() {
		got = append(got, n.Name)
	}
	if !slices.Equal(got, []string{"n0", "n1", "n2", "n3"}) {
		t.Fatalf("nodes %v", got)
	}
	if n, _ := s.Node("n2"); n.SQLAddr != "h2:7432" || n.ID != 12 {
		t.Fatalf("n2 is %+v", n)
	}
	if _, ok := s.NodeByID(15); ok {
		t.Fatal("an impostor is a node")
	}
}

// DROP NODE without FORCE must not drop a node that has got a replica since the statement looked.
func TestFoldDropsOnlyUnusedNode(t *testing.T) {
	l := newLog(t)
	l.add(&NodeAnnounced{Node{ID: 14, Name: "n4"}})
	l.wantKind(l.add(&NodeChanged{ID: 12, State: NodeDroppedIfUnused}), api.KindNodeInUse)
	l.add(&NodeChanged{ID: 14, State: NodeDroppedIfUnused})
	if s := l.fold.Snapshot(); s.StateOf(12) != NodeActive || s.StateOf(14) != NodeDropped {
		t.Fatalf("n2 is %v, and n4 is %v", s.StateOf(12), s.StateOf(14))
	}
}

// A snapshot must not change when the fold applies further entries.
func TestSnapshotStays(t *testing.T) {
	l := newLog(t)
	var kept []*Snapshot
	for i := range 500 {
		kept = append(kept, l.fold.Snapshot())
		l.add(created(fmt.Sprintf("s%03d", i)))
	}
	for i, s := range kept {
		if s.Len() != i || len(names(s)) != i || s.StreamsOn(s.nodes[0].ID) != i {
			t.Fatalf("snapshot %d shows %d streams, counts %d, load %d", i, len(names(s)), s.Len(), s.StreamsOn(s.nodes[0].ID))
		}
		if _, ok := s.Stream(fmt.Sprintf("s%03d", i)); ok {
			t.Fatalf("snapshot %d shows the stream made after it", i)
		}
	}
}

func TestSavedFold(t *testing.T) {
	l := newLog(t)
	for i := range 100 {
		d := l.add(created(fmt.Sprint("s", i))).Desc
		if i%3 == 0 {
			l.add(&StreamDropped{ID: d.ID})
		}
	}
	back, err := decodeFold(l.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	was, is := l.fold.Snapshot(), back.Snapshot()
	if was.Version() != is.Version() || !slices.Equal(names(was), names(is)) || !reflect.DeepEqual(was.nodes, is.nodes) {
		t.Fatalf("saved %d %v %v, restored %d %v %v", was.Version(), names(was), was.nodes, is.Version(), names(is), is.nodes)
	}
	for d := range was.Streams() {
		d.Named = 0 // before this start
		if r, _ := is.StreamByID(d.ID); !reflect.DeepEqual(r, d) {
			t.Fatalf("saved %+v, restored %+v", d, r)
		}
	}
	restored := &log{t: t, fold: back, next: 1000}
	if out := restored.addAs(1, created("again")); !out.Repeats {
		t.Fatal("the restored fold forgot the requests it had seen")
	}
}

// A change of one limit must keep the other one, and a saved catalog must have both. Before
// all nodes are upgraded, neither is written, since older nodes could not read them.
func TestRetention(t *testing.T) {
	l := newLog(t)
	s := created("s")
	s.Retention = Retention{Age: time.Hour, Bytes: NoLimit}
	d := l.add(s).Desc
	for _, step := range []struct{ change, want Retention }{
		{Retention{}, Retention{Age: time.Hour}},
		{Retention{Bytes: 5}, Retention{Age: time.Hour, Bytes: 5}},
		{Retention{Age: NoLimit}, Retention{Bytes: 5}},
		{Retention{Age: time.Minute}, Retention{Age: time.Minute, Bytes: 5}},
	} {
		if d = l.add(&StreamAltered{ID: d.ID, Options: Options{Retention: step.change}}).Desc; d.Retention != step.want {
			t.Fatalf("%+v after %+v, want %+v", d.Retention, step.change, step.want)
		}
	}
	for _, v := range []struct {
		cluster ClusterVersion
		want    Retention
	}{{VersionNames, Retention{}}, {VersionMembership, d.Retention}} {
		l.fold.now.cluster = v.cluster
		back, err := decodeFold(l.fold.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := back.Snapshot().Stream("s"); got.Retention != v.want {
			t.Errorf("saved by cluster version %d: %+v", v.cluster, got.Retention)
		}
	}
}

func TestSeenRequestsForgetsTheOldest(t *testing.T) {
	var s seenRequests
	for r := range RequestID(seenMax + 10) {
		s.add(r)
	}
	if !s.add(0) || s.add(seenMax) || len(s.set) != seenMax {
		t.Fatalf("%d remembered", len(s.set))
	}
	if o := s.inOrder(); o[0] != 11 || o[len(o)-1] != 0 {
		t.Fatalf("order begins with %d and ends with %d", o[0], o[len(o)-1])
	}
}

func FuzzDecodeChange(tf *testing.F) {
	f := fuzztest.Varied(tf)
	for _, c := range []Change{created("s"), &StreamDropped{ID: 20}, &StreamAltered{ID: 3, Name: "x"}, &NodeAnnounced{Node{ID: 4, Name: "n"}}, twoRoles} {
		f.Add(EncodeChange(VersionNewest, 9, c))
	}
	f.Fuzz(func(t *testing.T, buf []byte) {
		req, c, err := DecodeChange(buf)
		if err != nil {
			return
		}
		_, again, err := DecodeChange(EncodeChange(VersionNewest, req, c))
		if err != nil || !reflect.DeepEqual(again, c) {
			t.Fatalf("%+v came back as %+v, %v", c, again, err)
		}
	})
}

func FuzzDecodeFold(tf *testing.F) {
	f := fuzztest.Varied(tf)
	l := newLog(f)
	l.add(created("a"))
	f.Add(l.fold.Encode())
	l.fold.now.cluster = VersionNewest
	l.add(twoRoles)
	f.Add(l.fold.Encode())
	f.Fuzz(func(t *testing.T, buf []byte) {
		fold, err := decodeFold(buf)
		if err != nil {
			return
		}
		if _, err := decodeFold(fold.Encode()); err != nil {
			t.Fatal(err)
		}
	})
}

// The 100,000th change must cost as much as the first.
func BenchmarkFold(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			l := newLog(b)
			for i := range n {
				l.add(created(fmt.Sprintf("s%09d", i)))
			}
			b.ResetTimer()
			for i := range b.N {
				l.add(created(fmt.Sprintf("t%09d", i)))
				_ = l.fold.Snapshot()
			}
		})
	}
}

// Of the end of a restore and its abandonment only the first must count, in whatever order a crashed
// node's proposals arrive. A saved catalog must know the restores under way.
func TestFoldRestores(t *testing.T) {
	l := newLog(t)
	for id, name := range map[replication.NodeID]string{11: "n1", 12: "n2", 13: "n3"} {
		l.add(&NodeAnnounced{Node{ID: id, Name: name, Version: "v1", Newest: VersionNewest}})
	}
	begin := func(name string) replication.StreamID {
		t.Helper()
		out := l.add(&StreamRestored{Step: RestoreBegun, Node: 12, Stream: *created(name)})
		if out.Err != nil {
			t.Fatal(out.Err)
		}
		return out.Desc.ID
	}
	a, b, c := begin("a"), begin("b"), begin("c")
	saved, err := decodeFold(l.fold.Encode())
	if err != nil || !slices.Equal(saved.now.restoring, l.fold.now.restoring) || len(saved.now.restoring) != 3 {
		t.Fatalf("saved %v, %v", saved.now.restoring, err)
	}
	d := l.add(&StreamRestored{Step: RestoreDone, ID: a, Stream: *created("a")}).Desc
	if d.ID != a || d.Config.Number != 2 || !slices.Equal(d.Config.Old, []replication.NodeID{12}) || len(d.Config.Members) != 3 {
		t.Fatalf("restored %+v", d)
	}
	l.wantKind(l.add(&StreamRestored{Step: RestoreAbandoned, ID: a}), api.KindNoStream)
	if out := l.add(&StreamRestored{Step: RestoreAbandoned, ID: b}); out.Err != nil || out.Desc.ID != b {
		t.Fatal(out)
	}
	l.wantKind(l.add(&StreamRestored{Step: RestoreDone, ID: b, Stream: *created("b")}), api.KindNoStream)
	l.add(&NodeChanged{ID: 12, State: NodeDropped})
	l.wantKind(l.add(&StreamRestored{Step: RestoreDone, ID: c, Stream: *created("c")}), api.KindNoStream)
	if got := names(l.fold.Snapshot()); !slices.Equal(got, []string{"a"}) {
		t.Fatalf("streams %v", got)
	}
}
