package main

// probeMutants make an idle node misjudge the state of its disk.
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

// formatMutants stamp a data directory with the wrong format.
func formatMutants() []mutant {
	return []mutant{
		{name: "the directory's format does not rise", dir: "engine/store", file: "version.go",
			rests: "an older release refuses newer data", test: test{"engine/store", "TestRaiseFormat"},
			old: "s.dir.RaiseFormat(clusterVersion)", new: "error(nil)"},
		{name: "a conversion has no log before its stamp", dir: "engine/store", file: "store.go",
			rests: "the stamp says which log counts", test: test{"engine/store", "TestCrashWhileConverting_Slow"},
			old: "if hasJournal {\n\t\tfs =", new: "if true {\n\t\tfs ="},
	}
}

// lastBackupMutants make the cluster record a wrong last backup, or break the pruning, verifying and fetching of
// backups.
func lastBackupMutants() []mutant {
	const backup = "cmd/walle/backup"
	return []mutant{
		{name: "the last backup may lack a stream", dir: backup, file: "backup.go",
			rests: "only a complete backup counts", test: test{backup, "TestReportOnlyCompleteRuns"},
			old: "r.failed == nil && r.unsound == nil {\n\t\tr.report(", new: "r.unsound == nil {\n\t\tr.report("},
		{name: "the last backup of a read-only role is not recorded", dir: backup, file: "report.go",
			rests: "a backup needs no new right", test: test{backup, "TestReportByReadOnlyRole"},
			old: "SET TRANSACTION READ WRITE; ", new: ""},
		{name: "a clone that lacks a stream adds to the backup", dir: backup, file: "rollback.go",
			rests: "a clone prunes nothing", test: test{backup, "TestCloneIsRefused"},
			old: "!slices.Contains(names[s.key()], s.Name)", new: "false"},
		{name: "a clone with other entries adds to the backup", dir: backup, file: "rollback.go",
			rests: "a clone prunes nothing", test: test{backup, "TestCloneIsRefused"},
			old: " || !positionOf(&entries[0]).same(saved.Last)", new: ""},
		{name: "a clone that has dropped its tables adds to the backup", dir: backup, file: "report.go",
			rests: "a clone prunes nothing", test: test{backup, "TestCloneIsRefused"},
			old: "known == nil || known.Before(previous)", new: "false"},
		{name: "a recovered clone prunes what it lacks", dir: backup, file: "grace.go",
			rests: "a clone prunes nothing", test: test{backup, "TestGracePeriod"},
			old: "r.keep = gracePeriod", new: ""},
		{name: "only the first prune after a recovery holds back", dir: backup, file: "grace.go",
			rests: "a clone prunes nothing", test: test{"cmd/walle", "TestPruneAfterRecover_Slow"},
			old: "changed = &g", new: ""},
		{name: "a backup's verify takes a prune for damage", dir: backup, file: "verify_records.go",
			rests: "only damage fails a verify", test: test{backup, "TestVerifyBesidePrune"},
			old: "r.record < h.records[0].number", new: "false"},
		{name: "a backup that is dated ahead ends pruning", dir: backup, file: "expire.go",
			rests: "old backups expire", test: test{backup, "TestRecordDatedAhead"},
			old: " && (i == n || !isAhead(i))", new: ""},
		{name: "a backup is fetched ahead without a bound", dir: backup + "/ahead", file: "ahead.go",
			rests: "a restore's memory is bounded", test: test{backup + "/ahead", "TestLimits"},
			old: "held > bytesMax", new: "held < 0"},
	}
}
