package main

// livenessMutants let the fault of a minority hold up the majority, or make the work that it delays unsafe.
func livenessMutants() []mutant {
	const progress, upkeep = "progress", "engine/upkeep"
	return []mutant{
		{name: "hung disk: the catalog waits for a deletion", dir: "engine", file: "gate.go", rests: progress,
			test: inSim("TestCatalogOutlastsHungDisk/^drop"),
			old:  "return e.Upkeep.Do(id, func() error { return e.eraseDropped(id) })", new: "return e.eraseDropped(id)"},
		{name: "hung disk: the catalog waits until a replica is set aside", dir: "engine", file: "host.go", rests: progress,
			test: inSim("TestCatalogOutlastsHungDisk/recovery"), old: "return !running", new: "return !running && false"},
		{name: "hung disk: the catalog waits for a save", dir: "catalog", file: "follow.go", rests: progress,
			test: inSim("TestCatalogOutlastsHungDisk/many"), old: "case c.saved.Load() == 0:", new: "case c.saved.Load() == 0 || many:"},
		{name: "hung disk: the catalog waits for a save when it moves", dir: "catalog", file: "follow.go", rests: progress,
			test: inSim("TestCatalogOutlastsHungDisk/catalog"), old: "< state.Version9 && d.Config.Old", new: "> 0 && d.Config.Old"},
		{name: "hung disk: a save overtakes a deletion", dir: "catalog", file: "saver.go", rests: "dropped is gone",
			test: inSim("TestSaveWaitsForOverdueDrop"), old: "streams...)", new: "streams[:0]...)"},
		{name: "hung disk: copies are reported before they are frozen", dir: "catalog", file: "copies.go", rests: "I5",
			test: inSim("TestRecoveryWaitsForHungSurvivor"), old: "return upkeep.Await(ctx, streams...)", new: "return nil"},
		{name: "hung disk: a void replica runs on", dir: upkeep, file: "queue.go", rests: "reads see acks",
			test: test{upkeep, "TestCallerWaitsForUrgentPart"}, old: "if inEffect() {", new: "if true {"},
		{name: "third copy: replicas hear of no link", dir: "replication/node", file: "links.go", rests: progress,
			test: inSim("TestThirdCopyAfterOutage"), old: "\t\tn.sweep()\n", new: ""},
	}
}
