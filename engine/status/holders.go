package status

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// ElectionTime is how long a caller of Holders must keep asking with HolderSearch.Elected, before it may ask without
// that option. See engine.Claim.Known.
const ElectionTime = node.ElectionTime

// HolderSearch holds the options for a call of Inspector.Holders.
type HolderSearch struct {
	// Elected includes nodes whose claims have received promises from the members. Such a claim may be about to serve,
	// or may have been given up.
	Elected bool
	// Dropped says that the stream was dropped. A member may then have deleted its replica while a lease that it
	// granted was still valid.
	Dropped bool
}

// Holders asks the members which nodes may have a session that is appending to a stream now. The nodes of newer
// claims come first. known is false if too few members answer, so that the writer's node may be missing.
func (in *Inspector) Holders(ctx context.Context, id replication.StreamID, config replication.Configuration, search HolderSearch) (holders []replication.NodeID, known bool) {
	config = in.cfg.Newest(id, config)
	for _, all := range []bool{false, true} {
		began := in.cfg.Clock.Now()
		answers := in.cfg.Ask(ctx, id, config, replication.Probe{}, all)
		if mayMissLease(answers, in.cfg.Clock.Now().Sub(began)) {
			first := answers
			answers = in.cfg.Ask(ctx, id, config, replication.Probe{}, all)
			maps.DeleteFunc(answers, func(n replication.NodeID, a replication.Envelope) bool {
				return search.isFree(a.Msg) && !search.isFree(first[n].Msg)
			})
		}
		if holders, known = search.holdersIn(config, answers); known {
			return holders, true
		}
	}
	return holders, false
}

// mayMissLease reports whether the answers were given so far apart in time that they may hide a lease that has been
// valid throughout:
//
//  1. B and C have granted the lease. A is cut off from the writer, and answers that its grant has expired.
//  2. The writer reaches A again, and loses B. It renews the lease with A and C.
//  3. B's grant expires, and only then does the question reach B.
//
// The writer stops relying on B's grant a quarter of the lease before the grant expires. So a round of questions that
// takes less than a quarter of the lease is safe. The limit here is an eighth, to allow for clock drift. After a slower
// round, a member counts as free only if it says so a second time. The variant AskOnce of spec/names.pml models this
// race.
func mayMissLease(answers node.Answers, took time.Duration) bool {
	for _, a := range answers {
		if s, ok := a.Msg.(replication.Status); ok && s.Remaining == 0 && s.Lease > 0 && took >= s.Lease/8 {
			return true
		}
	}
	return false
}

// isFree reports whether a member has answered that it supports no claim.
func (search HolderSearch) isFree(answer replication.Message) bool {
	switch a := answer.(type) {
	case replication.Refused:
		return a.Reason == replication.RefusedUnknown
	case replication.Status:
		begins := search.Elected && a.Lease > 0 && a.Last < a.Promised // it has promised, and no writer of that term has begun
		return a.Remaining == 0 && !begins
	}
	return false
}

func (search HolderSearch) holdersIn(config replication.Configuration, answers node.Answers) (holders []replication.NodeID, known bool) {
	free, held := make(map[replication.NodeID]bool), make(map[replication.NodeID]replication.Status)
	for m, a := range answers {
		free[m] = search.isFree(a.Msg)
		if s, ok := a.Msg.(replication.Status); ok && !free[m] {
			held[m] = s
		}
	}
	noWriter := config.Majority(func(n replication.NodeID) bool { return free[n] })
	if search.Dropped {
		// A writer may still rely on the grant of a deleted replica, and renew its lease with a member that is free
		// now. So members that are free and members that have deleted their replica must not be counted towards the
		// same majority.
		noWriter = config.Majority(func(n replication.NodeID) bool { return free[n] && answers.Took(n) }) ||
			config.Majority(func(n replication.NodeID) bool { return free[n] && !answers.Took(n) })
	}
	if noWriter {
		return nil, true
	}
	claims := slices.SortedFunc(maps.Values(held), func(a, b replication.Status) int { return cmp.Compare(b.Promised, a.Promised) })
	for _, c := range claims {
		if !slices.Contains(holders, c.Claim.Node) {
			holders = append(holders, c.Claim.Node)
		}
	}
	// A replica that has promised to a newer claim does not name the writer, although the writer may continue with
	// the other replicas. Such a hidden writer is impossible if each member of a majority either follows the newest
	// claim or has granted no lease. A claim that one member follows has fenced all older claims, and a newer claim
	// would need a member of this majority.
	excludesOthers := func(n replication.NodeID) bool {
		s, ok := held[n]
		follows := ok && s.Claim == claims[0].Claim && s.Last == s.Promised
		return follows || (free[n] && answers.Took(n))
	}
	isSilent := func(n replication.NodeID) bool { return !free[n] && held[n].Claim.IsZero() }
	allSuffice := !slices.ContainsFunc(config.Nodes(), isSilent) && !search.mayHideWriter(config, answers, claims)
	return holders, config.Majority(excludesOthers) || allSuffice
}

// mayHideWriter reports whether a writer may still be serving although no member names its claim:
//
//  1. A and B have granted the lease, and then promise a newer claim, which dies. C's grant has expired.
//  2. The writer reaches C again, so its lease rests on B and C.
//  3. A's grant expires, and the writer takes a greater term with A and C. Its lease has had no gap.
//
// After a DROP, B can also hide the writer by deleting its replica. Before the deletion, B may have promised the writer
// a term of any size, so the writer may exist even if C's term is not behind. The doubt ends when a majority has
// deleted the stream, or when A's grant expires.
//
// These are the variants AllSuffice and DeletedIsFree of spec/holders.pml.
func (search HolderSearch) mayHideWriter(config replication.Configuration, answers node.Answers, claims []replication.Status) bool {
	var newest, lastBegun replication.Term
	for _, c := range claims {
		newest, lastBegun = max(newest, c.Promised), max(lastBegun, c.Last)
	}
	isDeleted := func(n replication.NodeID) bool { return search.Dropped && !answers.Took(n) }
	mayHide := func(n replication.NodeID) bool {
		s, _ := answers[n].Msg.(replication.Status)
		return isDeleted(n) || (s.Remaining > 0 && s.Last < s.Promised)
	}
	isBehind := func(n replication.NodeID) bool {
		s, hasReplica := answers[n].Msg.(replication.Status)
		namesLastWriter := s.Remaining > 0 && s.Last == s.Promised && s.Last == lastBegun
		return hasReplica && s.Promised < newest && !namesLastWriter
	}
	return config.Majority(mayHide) && (slices.ContainsFunc(config.Nodes(), isBehind) || slices.ContainsFunc(config.Nodes(), isDeleted))
}
