package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Remains holds the copies of a stream that the nodes have reported during its recovery. A node without a copy is
// left out.
type Remains map[replication.NodeID][]api.Copy

func (found Remains) nodes() []replication.NodeID { return slices.Sorted(maps.Keys(found)) }

// Resume decides how a stream continues from the copies that remain. No committed entry in those copies is lost: one
// new member has a log that includes all committed entries, and the other copies fill the gaps of that log. The
// archive's record may be nil.
func (s *Snapshot) Resume(d Desc, found Remains, recorded *Recorded) *StreamResumed {
	missedRecovery := recorded != nil && recorded.Recovered > d.Config.Recovered
	if missedRecovery {
		found = found.beside(recorded)
	}
	d = d.completedBy(recorded)
	newest := found.newest(d)
	holders := found.usable(newest, d.Config.Recovered)
	next := &StreamResumed{ID: d.ID, Since: d.Recovering.Since, Config: d.Config, Recovery: d.Recovery, Recorded: recorded}
	// A stream that was restored before Version6 may have terms far above the numbers of its configurations.
	aboveTerms := firstNumber(found.promised())
	if recorded != nil {
		aboveTerms = max(aboveTerms, firstNumber(recorded.Term))
	}
	number := max(newest.Number+1, aboveTerms)
	if d.Recovering.Stale() {
		// New terms begin at this number. It must be above every number that the catalog may have missed, including
		// the one with which an earlier recovery ended.
		missed := replication.ConfigNumber(d.Recovering.Recoveries) * RecoveryGap
		number = max(newest.Number+RecoveryGap, max(d.Config.Number, aboveTerms-1)+missed, replication.ConfigNumber(s.unseen))
	}
	members, survivors := holders.choose()
	switch {
	case members == nil: // the stream was never claimed, or all copies with entries are lost
		members = Except(newest.Nodes(), slices.Concat(Except(newest.Nodes(), s.Awaited(d)), found.occupied()))
		anyNode := slices.Concat(Except(s.Awaited(d), found.occupied()), s.Awaited(d))
		if members == nil && len(anyNode) > 0 && (missedRecovery || !d.Extent().Empty()) {
			members = anyNode[:1:1] // the archive is the only survivor
		}
		survivors = members
	case d.Recovering.Stale() && newest.Old == nil && Except(newest.Members, survivors) == nil:
		members = newest.Members // no member is lost, so any majority has every committed entry
	}
	if members == nil { // no node is left, so the stream can only be dropped
		next.Config.Number = number
		return next
	}
	next.Config = replication.Configuration{Number: number, Members: members, Recovered: number}
	replicas := max(d.Recovery.TargetReplicas, len(newest.Members))
	if recorded != nil {
		replicas = max(replicas, cmp.Or(recorded.Replicas, replicasDefault))
	}
	// After a missed recovery, the stream may not have regained all its replicas yet.
	if missedRecovery || newest.Recovered > d.Config.Recovered {
		replicas = max(replicas, len(d.Config.Members))
	} else { // Kept is known only if no recovery was missed, since a recovery reuses ids
		next.Kept = holders.committed()
	}
	next.Kept, next.Join = max(next.Kept, d.Extent().Last.ID), holders.join(members, d.Extent().Last)
	if last := holders.unproven(d, recorded); last > 0 {
		next.Join.GivenUp, next.Join.Unsure = max(next.Join.GivenUp, last), true
	}
	next.Recovery = Recovery{Survivors: survivors, TargetReplicas: replicas}.after(next.Config, false)
	others := slices.Concat(d.Config.Nodes(), d.Backfill.Former, d.Backfill.Lost, found.nodes())
	next.Backfill = Backfill{Open: true, Sources: api.Sources{
		Former: Except(survivors, next.Config.Nodes()),
		Lost:   Except(others, slices.Concat(survivors, next.Config.Nodes())),
	}}
	return next
}

// Awaited lists the nodes whose copies the recovery of d needs.
func (s *Snapshot) Awaited(d Desc) []replication.NodeID { return Except(d.Recovering.Nodes, s.dropped) }

// newest returns the last configuration that d is known to have had.
func (found Remains) newest(d Desc) replication.Configuration {
	newest := d.Config
	for _, n := range found.nodes() {
		for _, c := range found[n] {
			if !c.Void && c.Config.Number >= newest.Number {
				newest = c.Config
			}
		}
	}
	return newest
}

// promised returns the greatest term that a copy has promised.
func (found Remains) promised() (term replication.Term) {
	for _, n := range found.nodes() {
		for _, c := range found[n] {
			term = max(term, c.Promised)
		}
	}
	return term
}

// occupied lists the nodes whose copy is still in the replica's place, and has not been moved away.
func (found Remains) occupied() (nodes []replication.NodeID) {
	for _, n := range found.nodes() {
		if slices.ContainsFunc(found[n], func(c api.Copy) bool { return !c.Moved }) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// logs holds the usable copies from which a stream can continue.
type logs map[replication.NodeID]api.Copy

// usable returns the copies that are neither damaged nor void, which means left behind by an earlier recovery. The
// nodes know of the recoveries up to the given configuration number, and have already marked the copies that those
// recoveries made void. If the newest configuration shows a later recovery, a copy counts only if it has a
// configuration from after that recovery, or if the newest configuration still names its node as a survivor.
func (found Remains) usable(newest replication.Configuration, known replication.ConfigNumber) logs {
	usable := make(logs)
	for _, n := range found.nodes() {
		survived := newest.Recovered == known || newest.Number == newest.Recovered && newest.Has(n) ||
			newest.Number == newest.Recovered+1 && slices.Contains(newest.Old, n)
		for _, c := range found[n] {
			if c.Usable() && (survived || c.Config.Number >= newest.Recovered) {
				usable[n] = c
			}
		}
	}
	return usable
}

// choose returns the members with which a stream continues, and the survivors, which are the nodes whose copies do
// not become void.
//
// The first member has the log that a claim among all copies would choose. The second member has the most complete of
// the other logs. There is no third, because the majority of the next claim must include the first member.
func (l logs) choose() (members, survivors []replication.NodeID) {
	if len(l) == 0 {
		return nil, nil
	}
	nodes := slices.Sorted(maps.Keys(l))
	furthest := l[slices.MaxFunc(nodes, func(a, b replication.NodeID) int { return cmp.Compare(l[a].Commit, l[b].Commit) })]
	slices.SortStableFunc(nodes, l.betterFirst)
	// The copies are not a majority, so the log with the highest term may lack an entry that another log knows to be
	// committed. Skip such logs, which makes them void.
	nodes = nodes[slices.IndexFunc(nodes, func(n replication.NodeID) bool { return includes(l[n], furthest) }):]
	members = nodes[:1:1]
	if len(nodes) > 1 {
		held := func(n replication.NodeID) uint64 { return uint64(l[n].Tail) - l[n].Missing }
		members = append(members, slices.MaxFunc(nodes[1:], func(a, b replication.NodeID) int { return cmp.Compare(held(a), held(b)) }))
	}
	return Except(members, nil), Except(nodes, nil)
}

// betterFirst orders nodes as a claim ranks their logs.
func (l logs) betterFirst(a, b replication.NodeID) int {
	x, y := l[a], l[b]
	return cmp.Or(cmp.Compare(y.History.LastTerm(y.Tail), x.History.LastTerm(x.Tail)), cmp.Compare(y.Tail, x.Tail), cmp.Compare(x.Missing, y.Missing))
}

// committed returns the last entry that one of the copies knows to be committed.
func (l logs) committed() (commit replication.EntryID) {
	for _, n := range slices.Sorted(maps.Keys(l)) {
		commit = max(commit, l[n].Commit)
	}
	return commit
}

// includes reports whether the log of the first copy contains every entry that the second copy knows to be committed.
func includes(c, other api.Copy) bool {
	// The committed entry may be the log's base, whose term is no longer known. The history then begins right above
	// that entry. Two logs with the same term there are equal in all earlier entries (I4).
	id := other.Commit
	if other.History.TermAt(id) == 0 {
		id++
	}
	return c.Commit >= other.Commit || c.Tail >= other.Commit && c.History.TermAt(id) == other.History.TermAt(id)
}
