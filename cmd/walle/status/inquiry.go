package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/monitor/health"
)

// clustersDiffer is the problem of hosts that belong to several clusters.
const clustersDiffer health.Problem = "clusters_differ"

// inquiry asks all hosts for the cluster's health concurrently, and collects their answers.
type inquiry struct {
	began   time.Time
	answers chan answer // with room for all
	got     []answer
	close   context.CancelFunc
}

func inquire(ctx context.Context, cfg *pgx.ConnConfig) *inquiry {
	hosts := eachHost(cfg)
	q := &inquiry{began: time.Now(), answers: make(chan answer, len(hosts))}
	ctx, q.close = context.WithCancel(ctx)
	for _, host := range hosts {
		go func() { q.answers <- askHost(ctx, host) }()
	}
	return q
}

// verdict returns the first verdict other than "down". A node that is cut off reports "down" even if the other nodes
// work, so "down" counts only if no host has a better verdict.
func (q *inquiry) verdict() (report, error) {
	for len(q.got) < cap(q.answers) {
		a := <-q.answers
		q.got = append(q.got, a)
		if a.err == nil && a.report.Status != down {
			return a.report, nil
		}
	}
	if i := slices.IndexFunc(q.got, func(a answer) bool { return a.err == nil }); i >= 0 {
		return q.got[i].report, nil
	}
	return unanswered(q.got)
}

// complete adds two things to a verdict: the failures that the cluster can survive, and the answers of the other
// hosts. Those hosts get the rest of askTimeout. If the verdict came late, they get more time, because they are likely
// to be just as far away.
func (q *inquiry) complete(ctx context.Context, r *report) {
	ctx, cancel := context.WithDeadline(ctx, q.began.Add(max(askTimeout, time.Since(q.began)*3/2)))
	defer cancel()
	defer context.AfterFunc(ctx, q.close)()
	r.addSurvival(ctx)
	for len(q.got) < cap(q.answers) {
		q.got = append(q.got, <-q.answers)
	}
	r.compare(q.got)
}

// compare adds a finding if the hosts belong to several clusters. Each cluster may be healthy, but a client that lists
// these hosts uses whichever answers first.
func (r *report) compare(answers []answer) {
	hosts := make(map[string][]string) // by cluster
	for _, a := range answers {
		if a.cluster != "" {
			hosts[a.cluster] = append(hosts[a.cluster], a.host)
		}
	}
	if len(hosts) < 2 {
		return
	}
	var groups []string
	for group := range maps.Values(hosts) {
		slices.Sort(group)
		groups = append(groups, strings.Join(group, ", "))
	}
	slices.Sort(groups)
	f := finding{Status: degraded, Problem: clustersDiffer,
		Reason: fmt.Sprintf("The hosts belong to %d different clusters, so a stream of one name can have a writer in each: %s.",
			len(groups), strings.Join(groups, "; ")),
		NextStep: "Give each client the hosts of one cluster. Nodes that were started without --cluster or --join each form " +
			"their own: see docs/operations/start.md."}
	if r.Status == down {
		r.Findings = slices.Insert(r.Findings, 1, f)
		return
	}
	allWell := func(f finding) bool { return f.Problem == "" }
	r.Status, r.Findings = degraded, append([]finding{f}, slices.DeleteFunc(r.Findings, allWell)...)
}
