package main

// databaseMutants break the checkpoints of package client, and what keeps snapshots from doing harm.
func databaseMutants() []mutant {
	const (
		dir   = "client"
		whole = "every instance has the whole state"
	)
	client := func(name string) test { return test{dir, "^Test" + name + "$"} }
	return []mutant{
		{name: "database: an earlier position counts", dir: dir, file: "checkpoint.go", rests: whole,
			test: client("CheckpointPosition"), old: "case at.Entry < asked.Entry:", new: "case false:"},
		{name: "database: a fetched position is not checked", dir: dir, file: "checkpoint.go", rests: whole,
			test: client("Fetch"), old: "err = r.checkReached(ctx, asked, at)", new: "err = nil"},
		{name: "database: another stream's checkpoint counts", dir: dir, file: "mark.go", rests: whole,
			test: client("CheckpointOfAnotherStream"), old: "return r.stream.replaced()", new: "return nil"},
		{name: "database: KeepLog keeps nothing", dir: dir, file: "trimmer.go", rests: whole,
			test: client("KeepLog"), old: "if aged.Entry < oldest.Entry {", new: "if false {"},
		{name: "database: a release names an anchor", dir: dir, file: "trimmer.go", rests: whole,
			test: client("LateRelease"), old: "bytes.Equal(e.Data, anchor())", new: "bytes.Equal(e.Data, nil)"},
		{name: "database: a state gets a new stream", dir: dir, file: "replica.go", rests: whole,
			test: client("MistakenDrop"), old: "return s.Applied.Entry == 0", new: "return true"},
		{name: "database: a hand-over abandons a snapshot", dir: dir, file: "handover.go", rests: "progress",
			test: client("SnapshotsTakeTurns_Slow"), old: " && g.trimmer.allowsHandOver()", new: ""},
	}
}
