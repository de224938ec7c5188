package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// reignsAfter returns what a replica reports after a listed claim, which is then released, left to expire, or held.
func reignsAfter(how, role string) replication.ReignReport {
	config := replication.Configuration{Number: 1, Members: nodeIDs{1}}
	r := replication.NewReplica(1, 7, config, 0)
	w := replication.NewWriter(replication.WriterConfig{Self: 1, Stream: 7, Config: config, Claim: replication.ClaimID{Node: 1, Nonce: 1},
		Lease: time.Second, Listing: &replication.Listing{Role: role, MayBeFirst: true}})
	w.SetWall(1)
	run := func(in replication.Input) {
		var sent replication.Output
		w.Step(0, in, &sent)
		for range 10 {
			var answered replication.Output
			w.Step(0, replication.Tick{}, &sent)
			for _, env := range sent.Sends {
				r.Step(0, replication.Received{Envelope: env}, &answered)
			}
			for _, write := range answered.Writes {
				r.Step(0, replication.Synced{Seq: write.Seq}, &answered)
			}
			sent.Reset()
			for _, env := range answered.Sends {
				w.Step(0, replication.Received{Envelope: env}, &sent)
			}
		}
	}
	if how != "unclaimed" {
		run(replication.Tick{})
	}
	switch how {
	case "released":
		run(replication.Close{Release: true})
	case "expired":
		return r.Reigns(replication.Time(time.Minute))
	}
	return r.Reigns(0)
}

// TestServiceLeaderless fails if a partition that cannot start goes unnoticed, or if a service that was stopped cleanly, a
// short gap or a member that lags is a finding.
func TestServiceLeaderless(t *testing.T) {
	create := func(name, service string) state.Change {
		return &state.StreamCreated{Name: name, Members: nodeIDs{1, 2, 3}, Options: state.Options{Service: service}}
	}
	snapshot := twoRegions(t, create("a", "seats"), create("b", "seats"), create("c", "other"))
	all := func(how string) [3]string { return [3]string{how, how, how} }
	for _, test := range []struct {
		a, b  [3]string // what each member has seen. The stream of the other service always has a writer
		after time.Duration
		want  string
	}{
		{all("held"), all("unclaimed"), time.Minute, `1 stream ("b")`},
		{all("held"), all("released"), time.Minute, `1 stream ("b")`},
		{all("held"), all("expired"), 50 * time.Second, ""},
		{all("expired"), all("expired"), time.Minute, `2 streams ("a", "b")`},
		{all("released"), all("unclaimed"), time.Minute, ""},
		{all("held"), [3]string{"expired", "held", "held"}, time.Minute, ""},
		{all("released"), [3]string{"expired", "released", "released"}, time.Minute, ""},
	} {
		s, began := newSurvey(snapshot), time.Now()
		for i, n := range s.nodes[:3] {
			w := serviceWatch{reigns: func(id replication.StreamID) (replication.ReignReport, bool) {
				d, _ := snapshot.StreamByID(id)
				return reignsAfter(map[string]string{"a": test.a[i], "b": test.b[i], "c": "held"}[d.Name], "walle"), true
			}}
			w.look(began, snapshot, n.ID, chores{})
			n.report.Services = w.look(began.Add(test.after), snapshot, n.ID, chores{})
		}
		d := diagnosis{survey: s, viewer: Viewer{Sees: func(*state.Desc) bool { return true }}}
		d.services()
		found := slices.ContainsFunc(d.findings, func(f Finding) bool {
			return f.Status == Degraded && f.Problem == ServiceLeaderless && strings.Contains(f.Reason, test.want)
		})
		if found != (test.want != "") {
			t.Errorf("%+v: %+v", test, d.findings)
		}
	}
}

// TestServiceCannotTrim fails unless a leader is noted exactly if its role lacks TRUNCATE.
func TestServiceCannotTrim(t *testing.T) {
	snapshot := twoRegions(t, &state.StreamCreated{Name: "a", Members: nodeIDs{1}, Options: state.Options{Service: "seats"}})
	d, _ := snapshot.Stream("a")
	for role, want := range map[string][]replication.StreamID{"walle": nil, "pg_monitor": {d.ID}} {
		w := serviceWatch{reigns: func(replication.StreamID) (replication.ReignReport, bool) { return reignsAfter("held", role), true }}
		found := chores{}
		w.look(time.Now(), snapshot, 1, found)
		if !slices.Equal(found[ServiceCannotTrim], want) {
			t.Errorf("%s: %v", role, found)
		}
	}
}
