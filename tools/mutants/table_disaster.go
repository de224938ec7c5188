package main

// probeMutants misjudge the disk of an idle node.
func probeMutants() []mutant {
	probe := test{"engine", "TestIdleProbeReachesDisk"}
	return []mutant{
		{name: "the disk probe writes nothing", dir: "engine/store", file: "journaled.go",
			rests: "a ready node can sync", test: probe,
			old: "if sync || !c.IsEmpty() {", new: "if !c.IsEmpty() {"},
		{name: "the disk probe takes slow for hung", dir: "replication/node", file: "health.go",
			rests: "slow is not dead", test: probe,
			old: "n.SyncTimes().onSchedule() || ", new: ""},
	}
}
