package state

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// withQuota returns a log in which anna may own two streams.
func withQuota(t *testing.T) *log {
	l := newLog(t)
	for id, name := range map[replication.NodeID]string{11: "n1", 12: "n2", 13: "n3"} {
		l.add(&NodeAnnounced{Node{ID: id, Name: name, Version: "v1", Newest: VersionNewest}})
	}
	if err := l.changeRights(rights.Change{Last: anna, Roles: []rights.Role{{OID: anna, Name: "anna", Settings: []string{"max_streams=2"}}}}); err != nil {
		t.Fatal(err)
	}
	return l
}

func ofAnna(name string) *StreamCreated {
	c := created(name)
	c.Owner = anna
	return c
}

func (l *log) saveAndLoad() {
	l.t.Helper()
	f, err := decodeFold(l.fold.Encode())
	if err != nil {
		l.t.Fatal(err)
	}
	l.fold = f
}

// Entries that nodes have proposed at the same time must not take a role past its quota, in whichever way they give
// it a stream, and also after a restart.
func TestFoldMaxStreams(t *testing.T) {
	l := withQuota(t)
	first, foreign := l.add(ofAnna("a")).Desc, l.add(created("foreign")).Desc
	restored := l.add(&StreamRestored{Step: RestoreBegun, Node: 11, Stream: *ofAnna("r")}).Desc
	l.add(ofAnna("b"))
	l.saveAndLoad()
	l.wantKind(l.add(ofAnna("c")), api.KindQuota)
	l.wantKind(l.add(ofAnna("a")), api.KindExists)
	l.wantKind(l.add(&StreamRestored{Step: RestoreDone, ID: restored.ID, Stream: *ofAnna("r")}), api.KindQuota)
	l.wantKind(l.add(&StreamRestored{Step: RestoreBegun, Node: 11, Stream: *ofAnna("r")}), api.KindQuota)
	transfer := &RightsChanged{From: l.fold.now.rights.Version, WithinQuotas: true, Change: rights.Change{
		Streams: []rights.StreamAccess{{Access: rights.Access{Owner: anna}, Streams: []replication.StreamID{foreign.ID}}}}}
	l.wantKind(l.add(transfer), api.KindQuota)
	l.add(&StreamDropped{ID: first.ID})
	if err := l.add(transfer).Err; err != nil || l.fold.now.Owned(anna) != 2 || l.fold.now.Owned(rights.Bootstrap) != 0 {
		t.Errorf("anna owns %d and walle %d: %v", l.fold.now.Owned(anna), l.fold.now.Owned(rights.Bootstrap), err)
	}
}

// Limits must survive a recovery of the catalog and a restart, and must not keep a lost stream from coming back.
func TestLimitsAfterRecovery(t *testing.T) {
	l := withQuota(t)
	capped := ofAnna("a")
	capped.MaxLease = time.Minute
	a := l.add(capped).Desc
	l.add(ofAnna("b"))
	l.add(&StreamAltered{ID: a.ID, Options: Options{MaxLease: time.Second}})
	l.changeRights(rights.Change{Roles: []rights.Role{{OID: rights.Bootstrap, Name: "walle", Settings: []string{"max_streams=0"}}}})
	l.add(&ClusterRecovered{Survivor: 11, System: 5, Lost: []replication.NodeID{12, 13}, ComparesCopies: true})
	l.saveAndLoad()
	if d, _ := l.fold.now.Stream("a"); d.MaxLease != time.Second || d.ClaimLease() != time.Second {
		t.Errorf("max_lease is %v, and a claim gets %v", d.MaxLease, d.ClaimLease())
	}
	l.wantKind(l.add(&StreamCreated{Name: "c", Members: []replication.NodeID{11}, Owner: anna}), api.KindQuota)
	if err := l.add(&StreamFound{ID: a.ID + 100, Node: 11}).Err; err != nil {
		t.Errorf("a stream that the recovery has lost does not come back: %v", err)
	}
}

// What an older release has stored beyond the limits of today must fold as it did, and a statement can remove it.
func TestFoldIgnoresSizeLimits(t *testing.T) {
	l := newLog(t)
	role := rights.Role{OID: anna, Name: "anna", Settings: []string{"a.b=" + strings.Repeat("x", 1<<20), "a.c=1"}}
	entry := EncodeChange(VersionRoles, 1, &RightsChanged{Change: rights.Change{Last: anna, Roles: []rights.Role{role}}})
	if _, _, out, err := l.fold.Apply(&replication.Entry{ID: 1, Data: entry}); err != nil || out.Err != nil {
		t.Fatal(err, out.Err)
	}
	for setting, want := range map[string]string{"a.c": "<nil>", "a.b": "<nil>", "a.c=2": `settings of role "anna" are too large`} {
		e, err := l.fold.now.rights.NewEdit(anna, rightsStreams{&l.fold.now})
		if err == nil && strings.Contains(setting, "=") {
			err = e.SetRole("anna", setting)
		} else if err == nil {
			err = e.ResetRole("anna", func(parameter string) bool { return parameter != setting })
		}
		if fmt.Sprint(err) != want {
			t.Errorf("%s: %v, want %s", setting, err, want)
		}
	}
}
