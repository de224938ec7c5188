package main

// patienceMutants take slow nodes for dead ones in package client, or a dead client for a slow one in a node.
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
			test: client("Scout"), old: "< s.deadline(since)", new: "< s.deadline(since)+s.lease"},
		{name: "patience: a claim never moves on slow nodes", dir: dir, file: "scout.go", rests: stays,
			test: client("Scout"), old: "if hope <= 0 {", new: "if false {"},
		{name: "patience: slow nodes are balanced", dir: "catalog/state", file: "load.go", rests: stays,
			test: test{"catalog/state", "^TestPlanWaitsForQuickNodes$"}, old: "t.view.endangersWriter(d) || ", new: ""},
		{name: "patience: it never grows", dir: dir, file: "watchdog.go", rests: comes,
			test: client("Patience"), old: "2*c.client.delays.recent()", new: "0"},
		{name: "patience: slow claims move one after the other", dir: dir, file: "shared_route.go", rests: stays,
			test: client("SlowMove"), old: "if alone || inHurry {", new: "if alone {"},
		{name: "patience: slow claims renew one after the other", dir: "pgfront", file: "claim_sharing.go", rests: stays,
			test: test{"pgfront", "^TestSharedSessionRenewsSlowly$"}, old: "c.isFresh(cs.round)", new: "c.isFresh(renewalRound{})"},
		{name: "patience: window probes need no answer", dir: "pgfront/socket", file: "keepalive_linux.go", rests: goes,
			test: test{"pgfront/socket", "^TestOwesAnswer$"}, old: " || info.Probes >= lostWindowProbes", new: ""},
	}
}
