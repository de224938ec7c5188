package state

import (
	"errors"
	"reflect"
	"testing"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

const (
	anna = rights.FirstOID + iota
	ben
)

var (
	readers = rights.ACL{{Grantee: ben, Grantor: anna, Privileges: rights.Select, Grantable: rights.Select}}
	// twoRoles has every part of a change, for the codec.
	twoRoles = &RightsChanged{Change: rights.Change{
		Last: ben,
		Roles: []rights.Role{
			{OID: anna, Name: "anna", Attributes: rights.Login | rights.Inherit, ConnectionLimit: 5, Verifier: "SCRAM-SHA-256$1:a$b:c", Settings: []string{"work_mem=1MB"}},
			{
				OID: ben, Name: "ben", ConnectionLimit: rights.NoLimit, ValidUntil: rights.Expiry{Set: true, At: -1},
				MemberOf: []rights.Membership{{Role: rights.PgMonitor, Grantor: anna, Admin: true}},
			},
		},
		Schema:   &rights.Access{Owner: anna, ACL: rights.ACL{}},
		Database: &rights.Access{Owner: anna},
		Defaults: []rights.Default{{Role: anna, Kind: rights.Streams, Public: true, ACL: readers}},
		Streams:  []rights.StreamAccess{{Access: rights.Access{Owner: anna, ACL: readers}, Streams: []replication.StreamID{16, 17}}},
	}}
)

// changeRights adds a change that was computed from the present state.
func (l *log) changeRights(c rights.Change) error {
	return l.add(&RightsChanged{From: l.fold.now.rights.Version, Change: c}).Err
}

// Rights must stay with their stream, whatever happens to it, and be the same after a restart.
func TestFoldRights(t *testing.T) {
	l := newLog(t)
	for id, name := range map[replication.NodeID]string{11: "n1", 12: "n2", 13: "n3"} {
		l.add(&NodeAnnounced{Node{ID: id, Name: name, Version: "v1", Newest: VersionNewest}})
	}
	a, b := l.add(created("a")).Desc, l.add(created("b")).Desc
	if want := (rights.Access{Owner: rights.Bootstrap}); !reflect.DeepEqual(a.Access, want) {
		t.Fatalf("a new stream has %+v", a.Access)
	}
	two := *twoRoles
	two.Streams = []rights.StreamAccess{{Access: rights.Access{Owner: anna, ACL: readers}, Streams: []replication.StreamID{a.ID, b.ID, 999}}}
	if out := l.add(&two); out.Err != nil {
		t.Fatal(out.Err)
	}
	l.add(&StreamAltered{ID: a.ID, Name: "c"})
	l.add(&StreamDropped{ID: b.ID})
	l.add(created("b"))
	made := created("made")
	made.Owner = anna
	l.add(made)

	for _, f := range []*Fold{l.fold, decoded(t, l.fold)} {
		s := f.Snapshot()
		if !reflect.DeepEqual(s.Rights(), l.fold.now.rights) || len(s.Rights().Defaults()) != 1 {
			t.Fatalf("restored %+v, saved %+v", s.Rights(), l.fold.now.rights)
		}
		for name, want := range map[string]rights.Access{
			"c":    {Owner: anna, ACL: readers},
			"b":    {Owner: rights.Bootstrap},
			"made": l.fold.now.rights.NewStream(anna),
		} {
			if d, _ := s.Stream(name); !reflect.DeepEqual(d.Access, want) {
				t.Errorf("%s has %+v, want %+v", name, d.Access, want)
			}
		}
	}
}

func decoded(t *testing.T, f *Fold) *Fold {
	t.Helper()
	back, err := decodeFold(f.Encode())
	if err != nil {
		t.Fatal(err)
	}
	return back
}

// A statement is computed from a state on one node. It must have no effect if that state has passed, or
// two statements at the same time could give what neither would.
func TestFoldRefusesOldRights(t *testing.T) {
	l := newLog(t)
	if out := l.add(twoRoles); out.Err != nil {
		t.Fatal(out.Err)
	}
	before := l.fold.now.rights
	if out := l.add(twoRoles); !errors.Is(out.Err, ErrRightsMovedOn) || l.fold.now.rights != before {
		t.Fatalf("a change of an old state: %v", out.Err)
	}
	// A role gets a stream while another statement, which has seen none, drops the role.
	made := created("made")
	made.Owner = ben
	l.add(made)
	if err := l.changeRights(rights.Change{Dropped: []rights.OID{ben}}); !errors.Is(err, ErrRightsMovedOn) {
		t.Fatalf("the owner of a stream was dropped: %v", err)
	}
	if err := l.changeRights(rights.Change{Dropped: []rights.OID{anna}}); err != nil {
		t.Fatal(err)
	}
	late := created("late")
	late.Owner = anna
	l.wantKind(l.add(late), api.KindInvalid)
}

// Before all nodes are upgraded, nothing about roles may be written: an older node could not read its
// own disk any more.
func TestRightsOfOldCluster(t *testing.T) {
	l := newLog(t)
	l.add(created("a"))
	l.fold.now.cluster = VersionPlacement
	old := l.fold.Encode()
	back, err := decodeFold(old)
	if err != nil {
		t.Fatal(err)
	}
	if d, _ := back.Snapshot().Stream("a"); d.Access.Owner != rights.Bootstrap || back.now.rights != rights.Initial() {
		t.Errorf("%+v, %+v", d, back.now.rights)
	}
	l.fold.now.cluster = VersionRoles
	if now := l.fold.Encode(); len(now) <= len(old) {
		t.Errorf("%d bytes with roles, %d without", len(now), len(old))
	}
}
