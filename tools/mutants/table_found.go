package main

// The mutants in this file bring back faults that a rare seed has found. Each mutant names the scripted test that
// reproduces the events of that seed.

func inSim(run string) test { return test{"server/sim", run} }

// foundMutants bring back faults of the program.
func foundMutants() []mutant {
	const (
		reads, progress = "reads see acks", "progress"
		forgets         = "w.commit, w.base, w.first = 0, mark{}, 1"
	)
	outlasts := test{"replication", "TestConversations/members/claim_outlasts_loss"}
	onFullDisk := test{"replication", "TestConversations/gap/trim_on_full_disk"}
	return []mutant{
		{name: "a waiting claim keeps a commit that a recovery has lost", file: "membership.go", rests: "I5",
			test: outlasts, old: forgets, new: "w.base, w.first = mark{}, 1"},
		{name: "a waiting claim keeps a base that a recovery has lost", file: "membership.go", rests: "I5",
			test: outlasts, old: forgets, new: "w.commit, w.first = 0, 1"},
		{name: "a waiting claim keeps a trim that a recovery has lost", file: "membership.go", rests: "I5",
			test: outlasts, old: forgets, new: "w.commit, w.base = 0, mark{}"},
		{name: "a writer that has released takes the new members from its successor", file: "writer.go", rests: progress,
			test: test{"replication", "TestConversations/members/release_in_move"}, old: " || w.gaveBack", new: ""},
		{name: "a writer rises to the term of its rival's next try", file: "rise.go", rests: progress,
			test: test{"replication", "TestConversations/claim/rise_above_retry"}, old: "if w.round.attempt > 0 {", new: "if false {"},
		{name: "a trim waits until its gap is filled", file: "replica.go", rests: progress,
			test: test{"replication", "TestConversations/gap/trim_into_gap"}, old: "r.askForBase(now, out)", new: ""},
		{name: "a trim's base is asked for again only at the next request", file: "replica.go", rests: progress,
			test: onFullDisk, old: "r.trim.baseDue(), ", new: ""},
		{name: "a replica takes a base beyond the trim that was asked for", file: "trim.go", rests: "I5",
			test: onFullDisk, old: "first <= min(r.trim.wanted, r.commit+1) && ", new: ""},
		{name: "a summary chases the commit of a busy writer", file: "catchup.go", rests: progress,
			test: test{"replication", "TestConversations/gap/summary_beside_writer"}, old: "commit = justRead", new: ""},
		{name: "back-fill waits behind a useless chunk", file: "gap.go", rests: progress,
			test: test{"replication", "TestConversations/gap/late_donor"}, old: "if !expected { //", new: "if false { //"},
		{name: "a writer that has released outbids its successor", file: "rise.go", rests: progress,
			test: test{"replication", "TestConversations/lease/rise_after_release"}, old: "if w.gaveBack {", new: "if false {"},
		{name: "a recovered catalog passes for the lost one of the same version", dir: "catalog/state", file: "draft.go", rests: "a name means one stream",
			test: inSim("TestDraftAcrossRecovery"), old: "e.survivor = s.recovery.Survivors[0]", new: "e.recovered = 0"},
		{name: "a change returns before a node that catches up shows it", dir: "catalog", file: "follow.go", rests: "a name means one stream",
			test: inSim("TestOutcomeWhileCatchingUp"), old: "deliver(req, out, u.hosting)", new: "deliver(req, out, true)"},
		{name: "slow disks count as a lost majority", file: "proposal.go", rests: progress,
			test: test{"replication", "TestConversations/append/slow_disks"}, old: "w.storingAt = now", new: ""},
		{name: "a read falls back on bounds that a recovery has erased", dir: "engine", file: "bounds_cache.go", rests: reads,
			test: inSim("TestReadDuringRecovery/asking"), old: "!still {", new: "!still && false {"},
		{name: "a claim from before a recovery spares a read its question", dir: "engine", file: "bounds_cache.go", rests: reads,
			test: inSim("TestReadDuringRecovery/leased"), old: "exclusive && e.acked[id] != nil", new: "exclusive"},
		{name: "a read after a recovery ends with what a majority has", dir: "engine/question", file: "tally.go", rests: reads,
			test: inSim("TestReadWhatOneSurvivorHas"), old: "t.Config.SinceRecovery(t.Of(n).Last)", new: "true"},
		{name: "a claim misses the successor of a stream that was dropped in its recovery", dir: "catalog", file: "claim.go", rests: "a name means one stream",
			test: inSim("TestClaimOutlastsDroppedRecovery"), old: "engine.KindOf(err) == engine.KindNoStream", new: "false"},
		{name: "a superseded claim does not hear of new members", dir: "engine", file: "membership.go", rests: progress,
			test: inSim("TestSupersededClaimEnds/move"), old: "\te.moveSuperseded(id)\n", new: ""},
		{name: "a superseded claim outlasts the DROP of its stream", dir: "engine", file: "membership.go", rests: progress,
			test: inSim("TestSupersededClaimEnds/drop"), old: "claims := e.superseded[id]", new: "var claims []*Claim"},
		{name: "a void copy that has moved keeps its node from surviving", dir: "catalog/state", file: "survivors.go", rests: progress,
			test: test{"catalog/state", "TestGoOn"}, old: "return !c.Moved", new: "return true"},
		{name: "a change waits for a survivor that has missed the first claim", dir: "control/mover", file: "mover.go", rests: progress,
			test: inSim("TestSurvivorMissesFirstClaim"), old: "case r.needTerm(", new: "case false && r.needTerm("},
		{name: "DROP NODE checks only a snapshot", dir: "catalog", file: "nodes.go", rests: "copies are kept",
			test: inSim("TestDroppedNodeGetsReplica"), old: "to = state.NodeDroppedIfUnused", new: "to = state.NodeDropped"},
		{name: "the fold drops a node that has got a replica", dir: "catalog/state", file: "members.go", rests: "copies are kept",
			test: test{"catalog/state", "TestFoldDropsOnlyUnusedNode"},
			old:  "f.now.CheckUnused(n.Node); err != nil", new: "f.now.CheckUnused(n.Node); err != nil && false"},
		{name: "a node does not pass on a move of the catalog", dir: "catalog", file: "call.go", rests: progress,
			test: inSim("TestMoveOfCatalogIsPassedOn"), old: "c.rememberSystem(info)", new: ""},
		{name: "a start takes an uncommitted move of the catalog for committed", dir: "catalog", file: "catalog.go", rests: "I1",
			test: test{"catalog", "TestUncommittedMoveOfCatalogIsNotTold"},
			old:  "c.rememberSystem(committed.SystemInfo())", new: "_ = committed\n\tc.rememberSystem(recalled.SystemInfo())"},
		{name: "a node tells of the catalog's members before it has caught up", dir: "catalog", file: "call.go", rests: "I1",
			test: test{"catalog", "TestUncommittedMoveOfCatalogIsNotTold"},
			old:  "\tdefault:\n\t}\n\treturn *c.heardSystem", new: "\tdefault:\n\t\treturn c.Snapshot().SystemInfo()\n\t}\n\treturn *c.heardSystem"},
		{name: "a member that has missed the catalog's move reads before it hosts", dir: "catalog", file: "call.go", rests: progress,
			test: inSim("TestMemberMissesWholeMoveOfCatalog"), old: "if !config.Has(self) ||", new: "if config.Old == nil || !config.Has(self) ||"},
		{name: "the catalog's log is not trimmed beyond a hole", dir: "catalog", file: "trim.go", rests: progress,
			test: inSim("TestJoinPastHoleInCatalog"), old: "least = hole + 1", new: ""},
		{name: "sequencer: one that waits to rise keeps its pipes", dir: "sequencer", file: "lease.go", rests: "S4",
			test: inSim("TestSequencerWaitsToRise"), old: "else if q.replaced() {", new: "else if false {"},
		{name: "sequencer: a sender does not wait for one that is replaced", dir: "sequencer", file: "route.go", rests: "S4",
			test: inSim("TestSenderNoticesRivalFirst"), old: "else if !answers ||", new: "else if true || !answers ||"},
		{name: "store: a start reads a damaged block for each stream", dir: "engine/store", file: "load.go", rests: progress,
			test: test{"engine/store", "^TestDamagedEndsAreReadOnce$"}, old: "defer s.sectors.Mismatches.Remember()()", new: ""},
	}
}

// simulatorMutants make the simulator of whole nodes fail a run in which the program is right.
func simulatorMutants() []mutant {
	list := []mutant{
		{name: "a disk shows space that no check has seen", file: "space.go", test: inSim("TestDiskFullBetweenChecks"),
			old: "return *last", new: "return d.measure()"},
		{name: "a stream with a hole has settled", file: "progress.go", test: inSim("TestSurvivorBringsGap"),
			old: "case w.hole(d) > 0:", new: "case false:"},
		{name: "the operator insists on a DROP NODE that is refused", file: "operator.go", test: inSim("TestOperatorKeepsRefusedNode"),
			old: "== engine.KindNodeInUse &&", new: "== engine.KindNodeInUse && false &&"},
		{name: "a node must not hear of its own DROP", file: "host.go", test: inSim("TestNodeHearsOfOwnDrop"),
			old: "&& p.host.leaving.Load():", new: "&& false:"},
		{name: "a node may hear of its own DROP only while it closes", file: "host.go", test: inSim("TestNodeHearsOfOwnDrop"),
			old: "&& p.host.leaving.Load():", new: "&& p.serving.Err() != nil:"},
		{name: "a recovery must not undo a DROP", file: "loss.go", test: inSim("TestRecoveryUndoesDrop"),
			old: "defer w.ledger.excuse(h, replication.SystemStream, w.now())", new: ""},
		{name: "the operator drops only the nodes that were just lost", file: "operator.go", test: inSim("TestOperatorDropsLostNodeAgain"),
			old: "if lost != nil && w.isLost(h.self.ID) {", new: "if slices.Contains(lost, h) {"},
		{name: "a recovery must not undo a RENAME", file: "check.go", test: inSim("TestEntriesAfterUndoneRename"),
			old: "s.verb != rename || s.began.at >= at", new: "at >= 0"},
		{name: "an id keeps the age of its last entry", file: "entries.go", test: inSim("TestEntriesAfterReissuedID"),
			old: "appended != nil && appended.began.order > s.ended.order", new: "false"},
		{name: "a message outlasts walle recover", file: "network.go", test: inSim("TestNoMessageOutlastsRecovery"),
			old: "!recovered || sent > at {", new: "!recovered || sent > at || true {"},
		{name: "a new chain of the catalog has no parent", file: "ledger.go", test: inSim("TestCatalogLogAcrossNewChain"),
			old: "|| anew && p.committedBy > 0 {", new: "|| anew && false {"},
		{name: "the catalog's log is replayed with two chains", file: "log.go", test: inSim("TestCatalogLogAcrossNewChain"),
			old: "e.Chain = c.fold.Position().Chain.Next(e.Sum)", new: ""},
		{name: "a transaction has to rename a stream under its leader", file: "minority.go", test: inSim("TestRotationUsesNoTransaction"),
			old: "writer.name, renameUnderWriter)", new: `writer.name, func(c *client) { c.renameTo("rotated") })`},
		{name: "a healthy node is never overtaken", file: "heal.go", test: inSim("TestMissedOutcome"),
			old: "len(made) == 1 && errors.Is(", new: "false && errors.Is("},
	}
	for i := range list {
		m := &list[i]
		m.name, m.dir, m.rests = "simulator: "+m.name, "server/sim", "no false alarms"
	}
	return list
}

// healerMutants make the protocol's simulator demand more progress than is promised, or less.
func healerMutants() []mutant {
	const dir = "replication/sim"
	return []mutant{
		{name: "healer: its own claim must win before all forced claims", dir: dir, file: "heal.go", rests: "no false alarms",
			test: test{dir, "TestHealingWaitsForForcedClaims"}, old: "if len(g.pending) < before {", new: "if false && before > 0 {"},
		{name: "healer: one claim restarts the time limit for ever", dir: dir, file: "heal.go", rests: "progress",
			test: test{dir, "TestHealingFailsBehindOneWriter"},
			old:  "before := len(g.pending)", new: "before := len(g.pending) + 1"},
	}
}
