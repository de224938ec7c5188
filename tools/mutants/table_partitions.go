package main

// partitionMutants break the replicated state machines of package client (client.Replica), and the nodes' support for
// thousands of them.
func partitionMutants() []mutant {
	const (
		dir      = "client"
		whole    = "every instance has the whole state"
		ownLog   = "a state gets only the commands of its own log"
		idleCost = "what is idle costs next to nothing"
	)
	const fetch, timeApply = "entries, err := p.fetch(ctx, p.machine.position(), until)", "defer p.timeApply()()"
	client := func(name string) test { return test{dir, "^Test" + name + "$"} }
	return []mutant{
		{name: "replicas: a series goes on behind a refused part", dir: dir, file: "link.go", rests: whole,
			test: client("RefusalForSpace"), old: "p.series.refusal = err", new: "p.series.refusal = nil"},
		{name: "replicas: a full disk ends the claim", dir: dir, file: "link.go", rests: "progress",
			test: client("RefusalForSpace"), old: "r.appends[0].series != nil:", new: "false:"},
		{name: "replicas: a follower passes over an import", dir: dir, file: "state.go", rests: whole,
			test: client("SnapshotOfPreloadedState"), old: "if end.ID != m.captured {", new: "if false {"},
		{name: "replicas: an import keeps entry 1", dir: dir, file: "import.go", rests: whole,
			test: client("Import"), old: "return taken, g.trim(ctx, taken)", new: "return taken, nil"},
		{name: "replicas: a snapshot has a trimmed position", dir: dir, file: "snapshot.go", rests: whole,
			test: client("TrimmedSnapshotIsReplaced_Slow"), old: ".Entry < least {", new: ".Entry < 0 {"},
		{name: "replicas: each connection probes by itself", dir: dir, file: "watchdog.go", rests: idleCost,
			test: client("ProbesAreShared"), old: "case ok || c.signsOfLife.Load() != s.signs:", new: "case ok:"},
		{name: "replicas: a fetch does not compare the last entry", dir: dir, file: "partition_fetch.go", rests: ownLog,
			test: client("FailingPartitions"), old: "cursor{at: at}", new: "cursor{at: Position{Stream: at.Stream, Entry: at.Entry}}"},
		{name: "replicas: a fetch trusts the name", dir: dir, file: "partition_fetch.go", rests: ownLog,
			test: client("RenamedPartition"), old: "cursor{at: at}", new: "cursor{at: Position{Entry: at.Entry, Term: at.Term}}"},
		{name: "replicas: a lost right passes for a drop", dir: dir, file: "replica.go", rests: ownLog,
			test: client("RevokedReplica"), old: "case known.Stream == 0:", new: "case true:"},
		{name: "replicas: a shared claim follows a rename", dir: "pgfront/claiming", file: "set.go", rests: ownLog,
			test: test{"pgfront", "^TestSharedSessionAfterRename$"}, old: "if renamed && c.sharing != nil {", new: "if false {"},
		{name: "replicas: a shared session passes for a single writer's", dir: dir, file: "shared_pool.go", rests: ownLog,
			test: client("SessionIsDeclaredShared"), old: "shares_session = on", new: "shares_session = off"},
		{name: "replicas: a stalled stream keeps its shared session", dir: dir, file: "shared_route.go", rests: "progress",
			test: client("Route"), old: "case seat.blamed.Load(), ", new: "case "},
		{name: "replicas: a slow fetch counts as a slow state", dir: dir, file: "partition_fetch.go", rests: "leaders are even",
			test: client("DistantSuccessor_Slow"), old: fetch + "\n\t" + timeApply, new: timeApply + "\n" + fetch},
		{name: "replicas: loads have no bound", dir: dir, file: "roster.go", rests: "leaders are even",
			test: client("Spread"), old: " && room[b.instance] >= whole {", new: " {"},
		{name: "standbys: a shared session renews an abandoned claim", dir: "pgfront/claiming", file: "sharing.go", rests: "progress",
			test: test{"pgfront", "^TestSharedSessionRenews$"}, old: "< other.Lease()/2", new: "< time.Hour"},
		{name: "standbys: a waiting claim never sleeps", file: "turn.go", rests: idleCost, hunter: scripts,
			old: "if w.maySleep() {", new: "if false {"},
		{name: "standbys: a sleeping claim counts as dead", file: "line.go", rests: "fairness", hunter: scripts,
			old: "return max(p.absentAt, l.awake)", new: "return p.absentAt"},
		{name: "standbys: only the first claim is woken", file: "line.go", rests: "progress", hunter: scripts,
			old: "if !p.left && p.claim != next.claim {", new: "if false && p.claim != next.claim {"},
		{name: "standbys: old answers outvote the line", file: "claim.go", rests: "fairness", hunter: scripts,
			old: "!w.yields(&m) && ", new: ""},
	}
}
