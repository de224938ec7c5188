package main

// patienceMutants make package client mistake slow nodes for dead ones, or make a node mistake a dead client for a
// slow one.
func patienceMutants() []mutant {
	const dir, stays, comes, goes = "client", "a healthy leader stays", "slow nodes still elect", "a dead leader goes"
	client := func(name string) test { return test{dir, "^Test" + name + "$"} }
	return []mutant{
		{name: "patience: a node is left without a witness", dir: dir, file: "probe.go", rests: stays,
			test: client("Probe"), old: "case <-witnessed:", new: "case <-witnessed || true:"},
		{name: "patience: a witness answers only for a moment", dir: dir, file: "probe.go", rests: stays,
			test: client("Probe"), old: "sleep(ctx, steadyFor)", new: "sleep(ctx, 0)"},
		{name: "patience: a probe delays an answer", dir: dir, file: "inquiry.go", rests: stays,
			test: client("AnswerDuringProbe"), old: "	go func() {\n		f := inquire", new: "	func() {\n		f := inquire"},
		{name: "patience: a move begins that cannot end in time", dir: dir, file: "scout.go", rests: stays,
			test: client("BadDays"), old: "tested < s.deadline()", new: "tested < s.deadline()+s.lease"},
		{name: "patience: the test of a disk uses up the time for a move", dir: dir, file: "scout.go", rests: stays,
			test: client("BadDays"), old: "cost-tested", new: "cost-0*tested"},
		{name: "patience: a move is expected to take four syncs", dir: dir, file: "scout.go", rests: stays,
			test: client("BadDays"), old: "moveSteps*step", new: "4*step"},
		{name: "patience: a move begins that only just fits", dir: dir, file: "scout.go", rests: stays,
			test: client("BadDays"), old: "minLeaseSteps*step", new: "8*step"},
		{name: "patience: a slow append moves a session's claims", dir: dir, file: "scout.go", rests: stays,
			test: client("SlowAppendMovesNothing"), old: "< limit", new: "< 0"},
		{name: "patience: a long silence begins a hopeless move", dir: dir, file: "scout.go", rests: stays,
			test: client("BadDays"), old: "longSilent && s.deadline() == forever", new: "longSilent"},
		{name: "patience: renewals wait behind appends", dir: dir, file: "link.go", rests: stays,
			test: client("BadDays"), old: "l.conn.host, maxHoldUp", new: "l.conn.host, 0"},
		{name: "patience: a siding renews one claim at a time", dir: dir, file: "siding.go", rests: stays,
			test: client("BadDays"), old: "len(batch) < maxSidingBatch", new: "len(batch) < 1"},
		{name: "patience: claims rejoin on slow disks", dir: dir, file: "shared_route.go", rests: stays,
			test: client("RejoinWaitsForQuickDisks"), old: "err != nil || !p.isCalm()", new: "err != nil"},
		{name: "patience: slow nodes are balanced", dir: "catalog/state", file: "load.go", rests: stays,
			test: test{"catalog/state", "^TestPlanWaitsForQuickNodes$"}, old: " && !t.view.balanceWaits(d, next)", new: ""},
		{name: "patience: the planner times only its own disk", dir: "control/mover", file: "brake.go", rests: stays,
			test: test{"server/sim", "^TestBalanceWaitsForSlowNodes$"}, old: "Steps.On(ctx, n)", new: "Steps.Here(ctx)"},
		{name: "patience: balance ignores the writer's own lease", dir: "control/mover", file: "brake.go", rests: stays,
			test: test{"server/sim", "^TestBalanceWaitsForSlowNodes$"}, old: "= writer.Lease", new: "= 0 * writer.Lease"},
		{name: "patience: a sync is timed before its end", dir: "engine/step", file: "gauge.go", rests: stays,
			test: test{"engine/step", "^TestFirstSlowSync$"}, old: "last <= quickSync", new: "max(last, present) <= quickSync"},
		{name: "patience: a slow disk is not ready", dir: "replication/node", file: "health.go", rests: stays,
			test: test{"engine", "^TestSlowDiskSyncs$"}, old: "< maxSlowWait", new: "< syncedLately"},
		{name: "patience: it never grows", dir: dir, file: "watchdog.go", rests: comes,
			test: client("Patience"), old: "2*c.client.delays.recent()", new: "0"},
		{name: "patience: slow claims move one after the other", dir: dir, file: "shared_route.go", rests: stays,
			test: client("SlowMove"), old: "if alone || inHurry {", new: "if alone {"},
		{name: "patience: the claims of a failed session wait in line", dir: dir, file: "shared_route.go", rests: stays,
			test: client("PartitionsMoveTogether"), old: "leaseShare(80)", new: "leaseShare(40)"},
		{name: "patience: slow claims renew one after the other", dir: "pgfront/claiming", file: "sharing.go", rests: stays,
			test: test{"pgfront", "^TestSharedSessionRenewsSlowly$"}, old: "(c, s.round)", new: "(c, renewalRound{})"},
		{name: "patience: window probes need no answer", dir: "pgfront/socket", file: "keepalive_linux.go", rests: goes,
			test: test{"pgfront/socket", "^TestOwesAnswer$"}, old: " || info.Probes >= lostWindowProbes", new: ""},
	}
}
