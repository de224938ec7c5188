package health

import (
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const (
	// ServiceLeaderless says that a stream of a service has had no writer for vacantFor, although the service has not
	// been stopped. A service counts as not stopped if another of its streams has a writer, or if the last claim of the
	// vacant stream was not released.
	ServiceLeaderless Problem = "service_leaderless"
	// ServiceCannotTrim is the note that the writer of a service's stream lacks the privilege to trim it.
	ServiceCannotTrim Problem = "service_cannot_trim"
)

const (
	vacantFor = time.Minute
	// servicesEvery is the pause between two passes over the streams of services. It is long because each pass wakes
	// the goroutines that own those streams' replicas.
	servicesEvery = 10 * time.Second
)

// services describes the writers of services, as seen by the replicas of one node. It is part of a report, so its
// fields must not be renamed.
type services struct {
	Led     []string               `json:",omitempty"` // the services that have a lease here
	Vacant  []replication.StreamID `json:",omitempty"` // the streams of services that have had no lease for vacantFor
	Expired []replication.StreamID `json:",omitempty"` // the streams in Vacant whose last claim was not released
}

// serviceWatch examines the streams that belong to a service and have a replica on this node. It asks no other node.
type serviceWatch struct {
	reigns func(replication.StreamID) (replication.ReignReport, bool)

	lookedAt   time.Time
	vacancies  map[replication.StreamID]vacancy
	found      services
	cannotTrim []replication.StreamID
}

// vacancy is a period in which a stream has no lease.
type vacancy struct {
	since time.Time
	// The last term of the previous writer. It reveals a writer that has come and gone between two passes.
	after replication.Term
}

func (w *serviceWatch) look(now time.Time, snapshot *state.Snapshot, self replication.NodeID, found chores) services {
	if now.Sub(w.lookedAt) >= servicesEvery {
		w.update(now, snapshot, self)
	}
	for _, id := range w.cannotTrim {
		found.add(ServiceCannotTrim, id)
	}
	return w.found
}

func (w *serviceWatch) update(now time.Time, snapshot *state.Snapshot, self replication.NodeID) {
	before, led := w.vacancies, make(map[string]bool)
	*w = serviceWatch{reigns: w.reigns, lookedAt: now, vacancies: make(map[replication.StreamID]vacancy)}
	for d := range snapshot.Held(self) {
		if d.Service == "" {
			continue
		}
		report, hosted := w.reigns(d.ID)
		var last replication.Reign
		for last = range report.List.All() {
			break
		}
		switch {
		case report.Leased:
			led[d.Service] = true
			if lacksTruncate(snapshot, &d, last.Role) {
				w.cannotTrim = append(w.cannotTrim, d.ID)
			}
		case hosted:
			w.noteVacancy(now, d.ID, last, before[d.ID])
		}
	}
	w.found.Led = slices.Sorted(maps.Keys(led))
}

// noteVacancy records that a stream has no lease. The parameter last is the reign (the period as writer) of the previous
// writer, or zero if none is listed. v is the vacancy that the previous pass has found, if any.
func (w *serviceWatch) noteVacancy(now time.Time, id replication.StreamID, last replication.Reign, v vacancy) {
	if v.since.IsZero() || v.after != last.LastTerm {
		v = vacancy{since: now, after: last.LastTerm}
	}
	w.vacancies[id] = v
	if now.Sub(v.since) < vacantFor {
		return
	}
	w.found.Vacant = append(w.found.Vacant, id)
	if last.LastTerm != 0 && last.Ending != replication.EndingReleased {
		w.found.Expired = append(w.found.Expired, id)
	}
}

func lacksTruncate(snapshot *state.Snapshot, d *state.Desc, role string) bool {
	r, exists := snapshot.Rights().ByName(role)
	if !exists {
		return false
	}
	a, _ := snapshot.Rights().Actor(r.OID)
	return !a.MayStream(&d.Access, rights.Truncate)
}

// leaderless returns the streams with the problem ServiceLeaderless. A member that lags sees no writer, and may have
// missed a release. So a stream is vacant, or its last claim expired, only if a majority of its members says so.
func (s *survey) leaderless() (list []state.Desc) {
	led := make(map[string]bool)
	vacant, expired := make(map[replication.StreamID][]replication.NodeID), make(map[replication.StreamID][]replication.NodeID)
	for _, n := range s.nodes {
		for _, service := range n.report.Services.Led {
			led[service] = true
		}
		for _, id := range n.report.Services.Vacant {
			vacant[id] = append(vacant[id], n.ID)
		}
		for _, id := range n.report.Services.Expired {
			expired[id] = append(expired[id], n.ID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(vacant)) {
		d, _ := s.latest.StreamByID(id)
		agree := func(nodes []replication.NodeID) bool {
			return d.Config.Majority(func(n replication.NodeID) bool { return slices.Contains(nodes, n) })
		}
		if d.Service != "" && agree(vacant[id]) && (led[d.Service] || agree(expired[id])) {
			list = append(list, d)
		}
	}
	return list
}

// services reports the problems of services.
func (d *diagnosis) services() {
	g := new(group)
	for _, desc := range d.leaderless() {
		g.add(&desc, 0, d.viewer)
	}
	if g.all > 0 {
		d.add(Finding{Status: Degraded, Problem: ServiceLeaderless,
			Reason: "For a minute, no instance of its service has led " + g.String() + ".",
			NextStep: "Start the service, or read its log. walle.claims shows who led last, and why that ended. " +
				"For a copy or a retired partition, run ALTER STREAM … RESET (service)."})
	}
	if g := d.choresOf(ServiceCannotTrim, d.nodes...); g.all > 0 {
		d.add(Finding{Problem: ServiceCannotTrim,
			Reason:   "The role of the leader may not trim " + g.String() + ", so no snapshot frees any space.",
			NextStep: "Run GRANT TRUNCATE ON … TO the role that walle.claims names, unless the service keeps all its entries."})
	}
}
