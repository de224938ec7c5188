package main

// tenureMutants break the guarantees about leaders: a healthy leader stays, a free stream gets a leader, and a hung
// leader is replaced.
func tenureMutants() []mutant {
	script := func(name string) test { return test{"replication", "TestConversations/" + name} }
	scene := func(name string) test { return test{"server/sim", "^" + name + "$"} }
	list := []mutant{
		{name: "a hold-off runs out during the sync of its promise", file: "promise.go", test: script("claim/slow_disks"),
			old: "r.holdOthersOff(now) // also", new: "// also"},
		{name: "an early promise runs out before the late ones", file: "claim.go", test: script("claim/slow_disks"),
			old: "if w.isStoring(now) {", new: "if false {"},
		{name: "NOWAIT gives up while its promises are synced", file: "claim.go", test: script("claim/slow_disks"),
			old: "w.phase == Claiming && !w.isStoring(now) {", new: "w.phase == Claiming {"},
		{name: "a claim waits in line behind its own lease", file: "turn.go", test: script("turns/own_lease"),
			old: " && !w.holdsAny()", new: ""},
		{name: "another session's trim renews a quiet writer", file: "writer.go", test: script("lease/quiet_trim"),
			old: "if !w.cfg.Quiet {", new: "if true {"},
		{name: "a failed claim renews a quiet writer", file: "rise.go", test: script("lease/quiet_rise"),
			old: "if !w.cfg.Quiet ||", new: "if true ||"},
		{name: "a writer leaves the new members to a rival", file: "rise.go", test: script("members/stale_rival"),
			old: "return w.serving() &&", new: "return false &&"},
		{name: "a rival that cannot win fences the writer", file: "claim.go", test: script("members/rival_in_shrink"),
			old: " && !w.keepsOldMembers(now, m.Claim)", new: ""},
		{name: "timeouts end claims that slow disks are storing", file: "storing.go", test: scene("TestLeaders_Slow"),
			old: "w.round.workedAt = now", new: "_ = now"},
		{name: "candidates with equal timeouts collide in step", file: "claim.go", test: scene("TestCandidatesInStep"),
			old: "w.round.answered || w.round.attempt > 0 ||", new: ""},
		{name: "a timeout ends a claim whose turn has come", file: "claim.go", test: scene("TestClaimOutlastsLockTimeout"),
			old: "if w.round.answered ||", new: "if"},
		{name: "one replica's answer counts as a majority's work", file: "claim.go", test: script("claim/progress"),
			old: "if w.round.answered ||", new: "if true ||"},
		{name: "lost rounds count as progress for ever", file: "storing.go", test: script("turns/overtaken_again"),
			old: "w.round.prepares > futileRounds", new: "w.round.attempt >= futileRounds"},
		{name: "a claim that fails leaves its lease", file: "claim.go", test: script("turns/nowait_fails"),
			old: "w.withdraw(true, out)", new: ""},
		{name: "a timeout ends a claim that has won", dir: "engine", file: "patience.go", test: scene("TestClaimOutlastsLockTimeout"),
			old: "p.ForWrite(10*replication.UsualTrip)", new: "p.ForWrite(0)"},
		{name: "a timeout ends a claim that a majority has elected", file: "claim.go", test: scene("TestClaimOutlastsLockTimeout"),
			old: "had its turn\n\t\tw.worked(now)", new: "had its turn"},
		{name: "a claim that can never serve keeps the stream", file: "claim.go", test: scene("TestLeaseShorterThanTrip"),
			old: "w.pace.Trips(2) > w.cfg.Lease", new: "false"},
		{name: "timeouts ignore the pace", file: "pace.go", test: scene("TestCatalogKeepsPace"),
			old: "if trip <= UsualTrip {", new: "if true {"},
		{name: "the catalog's lease ignores the pace", dir: "catalog", file: "writer.go", test: scene("TestCatalogKeepsPace"),
			old: "if claim == nil || suitable", new: "if true || suitable"},
		{name: "a renewal is sent once", dir: "engine", file: "claim.go", test: scene("TestRenewalIsRepeated"),
			old: "defer again.Stop()", new: "again.Stop()"},
		{name: "a claim that is won too late leaves its lease", dir: "engine", file: "claim.go", test: scene("TestAbandonedClaimIsReleased"),
			old: "c.writer.StartRelease()", new: "_ = c.Release(ctx)"},
		{name: "a move is not reverted for a renewal", dir: "engine", file: "membership.go", test: scene("TestMoveIsRevertedForRenewal"),
			old: " || e.cfg.Clock.Now() >= c.writer.Status().RenewalDue", new: ""},
		{name: "a move for balance refuses ALTER STREAM", dir: "catalog/state", file: "move.go", test: scene("TestBalanceGivesWay"),
			old: "if s.givesWay(d, v) {", new: "if false {"},
	}
	for i := range list {
		list[i].name, list[i].rests = "tenure: "+list[i].name, "progress"
	}
	return list
}
