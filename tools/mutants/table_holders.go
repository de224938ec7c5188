package main

// holderMutants let a RENAME or DROP overlook a writer, or see a writer that does not exist.
func holderMutants() []mutant {
	shifting := test{"engine/status", "^TestHoldersOfShiftingLease$"}
	return []mutant{
		{name: "one slow round shows that no lease is valid", dir: "engine/status", file: "holders.go", rests: "a name means one stream", test: shifting,
			old: "took >= s.Lease/8", new: "took < 0"},
		{name: "a member counts as free although it has missed the first round", dir: "engine/status", file: "holders.go", rests: "a name means one stream", test: shifting,
			old: "search.isFree(a.Msg) && !search.isFree(first[n].Msg)", new: "first == nil"},
		{name: "a deleted replica counts as one that has granted no lease", dir: "engine/status", file: "holders.go", rests: "a name means one stream", test: shifting,
			old: "if search.Dropped {", new: "if false {"},
		{name: "a deleted replica hides no writer", dir: "engine/status", file: "holders.go", rests: "a name means one stream",
			test: test{"engine/status", "^TestHoldersBehindNewerClaim$"}, old: "search.Dropped && !answers.Took(n)", new: "false"},
		{name: "a node's own claim counts as a writer", dir: "engine/status", file: "writer.go", rests: "progress",
			test: test{"engine", "^TestClaimOfNodeIsNoWriter$"}, old: "s.Holder.IsNode() || ", new: ""},
		{name: "a replica that has missed a release shows a writer", dir: "replication", file: "leases.go", rests: "progress",
			test: test{"engine", "^TestReleasedClaimIsNoWriter$"}, old: "other.Promised >= s.Promised", new: "other.Promised > s.Promised"},
		{name: "an earlier release hides a writer", dir: "replication", file: "leases.go", rests: "a name means one stream",
			test: test{"engine", "^TestEarlierReleaseHidesNoWriter$"}, old: " && other.Promised >= s.Promised", new: ""},
		{name: "a replica that has missed a release delays a move", dir: "control/mover", file: "mover.go", rests: "progress",
			test: test{"control/mover", "^TestMoveAfterMissedRelease$"}, old: "len(statuses.Reserving()) > 0",
			new: "slices.ContainsFunc(statuses, func(s replication.Status) bool { return s.Remaining > 0 })"},
		{name: "a fenced writer's lease is overlooked", dir: "replication", file: "leases.go", rests: "a name means one stream",
			test: test{"replication", "^TestFencedLease$"}, old: "other.Last >= s.Promised", new: "other.Last >= s.Last"},
	}
}
