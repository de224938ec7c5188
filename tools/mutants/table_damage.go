package main

// damageMutants make a node misjudge which entries its disk has lost.
func damageMutants() []mutant {
	// The first two mutants replace the code in checked with the code in skipping. A search by time then asks only this
	// node's disk, and skips an unreadable entry without reporting it.
	const checked = "scan := e.newScanner(one, Bounds{First: id, Commit: id})"
	const skipping = "if _, gap := e.Lacks(one); !gap && e.cfg.Storage.Read(replication.Read{Stream: req.Stream, From: id, To: id}).Err != nil {\nreturn 0, nil\n}\n" + checked
	const rests = "no entry is trimmed before its time"
	return []mutant{
		{name: "a search by time takes a hole for old entries", dir: "engine", file: "since.go", rests: rests,
			test: test{"server/sim", "^TestTrimsByTimeMeetHole$"}, old: checked, new: skipping},
		{name: "a search by time takes a hole for old entries, in random worlds", dir: "engine", file: "since.go", rests: rests,
			hunter: nodes, old: checked, new: skipping},
		{name: "entries that no replica has are old", dir: "engine", file: "since.go", rests: rests,
			test: test{"engine", "^TestHoleInOnlyReplica$"}, old: "search.missed(id)", new: "search.saw(id, 0)"},
		{name: "lost packs are charged to those above them", dir: "engine/store", file: "sizer.go", rests: rests,
			test: test{"engine/store", "^TestSeekSizeAboveHole$"}, old: "plain += uint64(v.Len())", new: "plain = st.plain"},
		{name: "the scrub repeats a scan that fails for ever", dir: "engine/scrub", file: "walk.go", rests: "no node is stuck",
			test: test{"engine", "^TestCheckEndsAfterChangingDamage$"}, old: "max(low-1, w.next)", new: "low - 1"},
		{name: "a table that cannot be opened takes a processor", dir: "engine/store", file: "options.go", rests: "no node is stuck",
			test: test{"engine/store", "^TestUnopenableTableIsRetriedSlowly$"}, old: "time.Sleep(statisticsPause)", new: ""},
		{name: "an intact entry between two holes is damaged", dir: "engine/scrub", file: "walk.go", rests: "copies are kept",
			test: test{"engine", "^TestIntactBetweenDamaged$"}, old: "w.beforeIntact(w.next, w.lastUnreadable(to))", new: "w.lastUnreadable(to)"},
		{name: "a failed read within a run is damage", dir: "engine/store", file: "read.go", rests: "copies are kept",
			test: test{"engine/store", "^TestReadErrorIsNoDamage$"}, old: "if c.err != nil && !errors", new: "if false && !errors"},
		{name: "a bad sector is a failed read", dir: "engine/store/sector", file: "sector.go", rests: "damage is a gap",
			test: test{"engine/store", "^TestBadSector$"}, old: "errors.Is(err, syscall.EIO) || ", new: ""},
		{name: "a disk that answers no read has bad sectors", dir: "engine/store/sector", file: "sector.go", rests: "copies are kept",
			test: test{"engine/store", "^TestFailedReadIsNoDamage$"}, old: "return err == nil\n", new: "return true\n"},
	}
}
