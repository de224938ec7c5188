package main

// databaseMutants break the checkpoints of package client, and the safeguards of its snapshots.
func databaseMutants() []mutant {
	const (
		dir   = "client"
		whole = "every instance has the whole state"
	)
	client := func(name string) test { return test{dir, "^Test" + name + "$"} }
	return []mutant{
		{name: "database: an earlier position counts", dir: dir, file: "checkpoint.go", rests: whole,
			test: client("CheckpointPosition"), old: "case at.Entry < asked.Entry:", new: "case false:"},
		{name: "database: a fetched position is not checked", dir: dir, file: "fetcher.go", rests: whole,
			test: client("Fetch"), old: "err = r.checkReached(ctx, asked, at)", new: "err = nil"},
		{name: "database: another stream's checkpoint counts", dir: dir, file: "mark.go", rests: whole,
			test: client("CheckpointOfAnotherStream"), old: "return r.stream.replaced()", new: "return nil"},
		{name: "database: KeepLog keeps nothing", dir: dir, file: "trimmer.go", rests: whole,
			test: client("KeepLog"), old: "if aged.Entry < goal.Entry {", new: "if false {"},
		{name: "database: a release names an anchor", dir: dir, file: "trimmer.go", rests: whole,
			test: client("LateRelease"), old: "bytes.Equal(e.Data, anchor())", new: "bytes.Equal(e.Data, nil)"},
		{name: "database: a state gets a new stream", dir: dir, file: "replica.go", rests: whole,
			test: client("MistakenDrop"), old: "return s.Applied.Entry == 0", new: "return true"},
		{name: "database: a hand-over abandons a snapshot", dir: dir, file: "handover.go", rests: "progress",
			test: client("SnapshotsTakeTurns_Slow"), old: " && g.schedule.allowsHandOver()", new: ""},
		{name: "database: a fetched state is not synced", dir: dir, file: "fetcher.go", rests: whole,
			test: client("StateSync"), old: "err := m.syncLocked();", new: "err := error(nil);"},
		{name: "database: a follower passes a checkpoint unsynced", dir: dir, file: "state.go", rests: whole,
			test: client("StateSync"), old: "if end.ID == m.captured {", new: "if true {"},
		{name: "database: a full log keeps only a damaged checkpoint", dir: dir, file: "trimmer.go", rests: whole,
			test: client("DamagedCheckpoint"), old: "r.machine.isLastInDoubt():", new: "false:"},
		{name: "database: only the newest checkpoint is fetched", dir: dir, file: "fetcher.go", rests: "progress",
			test: client("DamagedCheckpoint"), old: "return earlier, nil", new: "return newest, nil"},
		{name: "database: a trim overtakes a fetch", dir: dir, file: "trimmer.go", rests: "progress",
			test: client("SlowFetch_Slow"), old: "if rule == heedNeeds {", new: "if false {"},
		{name: "database: a full log refuses the reference", dir: dir, file: "checkpoint.go", rests: "progress",
			test: client("FullLog_Slow"), old: "freesSpace: true", new: ""},
		{name: "database: marked appends have no limit", dir: "control/overdraft", file: "ledger.go", rests: "roles are kept apart",
			test: test{"control/overdraft", "^TestLimits$"}, old: "ofStream += r.cost()", new: ""},
	}
}
