package state

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// A recovery must go on with the log that includes all others, wherever it is, and must not void a copy that
// may fill its gaps.
func TestGoOn(t *testing.T) {
	type ids = []replication.NodeID
	config := func(number replication.ConfigNumber, members ...replication.NodeID) replication.Configuration {
		return replication.Configuration{Number: number, Members: members}
	}
	first, moved := config(1, 1, 2, 3), config(3, 3, 4, 5)
	log := func(c replication.Configuration, commit, tail replication.EntryID, missing uint64, terms ...replication.Segment) []api.Copy {
		return []api.Copy{{Config: c, Commit: commit, Tail: tail, Missing: missing, History: append(replication.History{{Term: 1, Start: 1}}, terms...)}}
	}
	// A new member that has got no more than its base, entry 4. The term of that entry is forgotten.
	bare := []api.Copy{{Config: first, First: 5, Commit: 4, Tail: 4, History: replication.History{{Term: 2, Start: 5}}}}
	again := config(4, 5)
	again.Recovered = 4
	for name, test := range map[string]struct {
		stale bool
		found Remains
		want  string
	}{
		"the only complete copy is a member": {
			found: Remains{1: log(first, 90, 90, 0), 2: log(first, 90, 91, 80), 3: log(first, 90, 91, 85)},
			want:  "members [n1 n2], recovered true, former [n3], lost [], lacks 3",
		},
		"a higher term wins over a longer log": {
			found: Remains{1: log(first, 5, 9, 0), 2: log(first, 5, 8, 0), 4: log(first, 5, 6, 0, replication.Segment{Term: 2, Start: 6})},
			want:  "members [n1 n4], recovered true, former [n2], lost [n3], lacks 3",
		},
		"a higher term that lacks committed entries is void": {
			found: Remains{1: log(first, 9, 9, 0), 2: log(first, 4, 12, 0, replication.Segment{Term: 2, Start: 5})},
			want:  "members [n1], recovered true, former [], lost [n2 n3], lacks 3",
		},
		"a log includes a base whose term is forgotten": {
			found: Remains{1: log(first, 3, 9, 0, replication.Segment{Term: 2, Start: 5}), 2: bare},
			want:  "members [n1 n2], recovered true, former [], lost [n3], lacks 3",
		},
		"a higher term that diverges below such a base is void": {
			found: Remains{1: log(first, 3, 9, 0, replication.Segment{Term: 3, Start: 4}), 2: bare},
			want:  "members [n2], recovered true, former [], lost [n1 n3], lacks 3",
		},
		"void and damaged copies do not count": {
			found: Remains{1: log(first, 5, 5, 0), 2: {{Void: true, Config: first, Tail: 99}}, 3: {{Damage: "bits"}}},
			want:  "members [n1], recovered true, former [], lost [n2 n3], lacks 3",
		},
		"the catalog has missed a move, and a majority is left, which may have missed a recovery": {
			stale: true, found: Remains{1: log(first, 10, 10, 0), 4: log(moved, 99, 99, 0), 5: log(moved, 99, 99, 0)},
			want: "members [n4 n5], recovered true, former [n1], lost [n2 n3], lacks 3",
		},
		"the catalog was recovered, and all members are left": {
			stale: true, found: Remains{1: log(first, 10, 10, 0), 2: log(first, 10, 10, 0), 3: log(first, 9, 9, 0)},
			want: "members [n1 n2 n3], recovered true, former [], lost [], lacks 0",
		},
		"the catalog has missed a move, and one member is left": {
			stale: true, found: Remains{1: log(first, 10, 10, 0), 2: log(first, 10, 10, 0), 4: log(moved, 99, 99, 0)},
			want: "members [n1 n4], recovered true, former [n2], lost [n3], lacks 3",
		},
		"the catalog has missed a recovery": {
			stale: true, found: Remains{1: log(first, 99, 99, 0), 5: log(again, 10, 10, 0)},
			want: "members [n5], recovered true, former [], lost [n1 n2 n3], lacks 3",
		},
		"an empty member goes on beside its void copy, once that has moved": {
			found: Remains{1: {{Void: true, Moved: true, Config: first, Tail: 9}}, 2: {{Void: true, Config: first, Tail: 9}}},
			want:  "members [n1 n3], recovered true, former [], lost [n2], lacks 3",
		},
		"no entry is left, and terms must not begin again": {
			stale: true, found: Remains{},
			want: "members [n1 n2 n3], recovered true, former [], lost [], lacks 0",
		},
	} {
		var founders []Node
		for n := range replication.NodeID(5) {
			founders = append(founders, Node{ID: n + 1, Name: fmt.Sprint("n", n+1)})
		}
		d := Desc{ID: 20, Config: first, Recovering: Recovering{Since: 7, Nodes: ids{1, 2, 3, 4, 5}}}
		if test.stale {
			d.Recovering.Recoveries = 1
		}
		next := NewFold(founders).now.Resume(d, test.found, nil)
		got := fmt.Sprintf("members %v, recovered %v, former %v, lost %v, lacks %d",
			next.Config.Members, next.Config.Recovered > 0, next.Backfill.Former, next.Backfill.Lost, next.Recovery.TargetReplicas)
		if got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		}
	}
}

// A second recovery of the catalog may have missed how a stream went on after the first. It must not give out the same terms.
func TestGoOnAgain(t *testing.T) {
	for _, number := range []replication.ConfigNumber{7, firstNumber(RestoredTerm(1, termClockStart.AddDate(2, 0, 0)))} {
		config := replication.Configuration{Number: number, Members: []replication.NodeID{1, 2, 3}}
		after := func(recoveries uint32) replication.Configuration {
			d := Desc{ID: 20, Config: config, Recovering: Recovering{Since: 7, Nodes: config.Members, Recoveries: recoveries}}
			return (&Snapshot{unseen: replication.StreamID(recoveries) * RecoveryGap}).Resume(d, Remains{1: {{Config: config}}}, nil).Config
		}
		if first, second := after(1), after(2); second.Recovered < first.Number+RecoveryGap/2 {
			t.Errorf("the stream goes on in %v, and then in %v", first, second)
		}
	}
}

// Release 0.2 restored streams with the terms of their sources, and the first configuration. The lost replicas of such
// a stream may have issued any term with the same upper bits.
func TestGoOnAboveRestoredTerms(t *testing.T) {
	const upper = RecoveryGap + 1 // the cluster of the source was recovered
	config := replication.Configuration{Number: 3, Members: []replication.NodeID{1, 2, 3}}
	for recoveries := range uint32(2) {
		d := Desc{ID: 20, Config: config, Recovering: Recovering{Since: 7, Nodes: config.Members, Recoveries: recoveries}}
		s := &Snapshot{unseen: replication.StreamID(recoveries) * RecoveryGap}
		next := s.Resume(d, Remains{1: {{Config: config, Promised: upper<<32 + 5}}}, nil).Config
		if missed := replication.ConfigNumber(recoveries) * RecoveryGap / 2; next.Recovered <= upper+missed {
			t.Errorf("after %d recoveries of the catalog, the stream goes on in %v", recoveries, next)
		}
	}
}

// The members may be filling their gaps from a void copy. Until they are complete, its node is not drained, and only
// FORCE drops it, also while it is stopped and cannot tell of the copy.
func TestVoidSourceIsNeeded(t *testing.T) {
	l := newLog(t)
	l.add(&VersionRaised{})
	l.add(&NodeAnnounced{Node: Node{ID: 14, Name: "n4"}})
	d := l.add(&StreamCreated{Name: "s", Members: []replication.NodeID{11, 14}, Options: Options{Lease: LeaseDefault}}).Desc
	d = l.add(&StreamRecovered{ID: d.ID, From: 1, Survivors: []replication.NodeID{11}}).Desc
	d = l.add(l.fold.now.Resume(d, Remains{11: {{Config: d.Config, Commit: 9, Tail: 9, Missing: 8}}}, nil)).Desc
	l.add(&NodeChanged{ID: 14, State: NodeDraining})
	if l.fold.now.Drained(14) {
		t.Error("n4 is drained while n1 has a gap")
	}
	l.wantKind(l.add(&NodeChanged{ID: 14, State: NodeDroppedIfUnused}), api.KindNodeInUse)

	l.add(&StreamBackfilled{ID: d.ID, From: d.Config.Number})
	if !l.fold.now.Drained(14) {
		t.Error("n4 is not drained although n1 is complete")
	}
}
