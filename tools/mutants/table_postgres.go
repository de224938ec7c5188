package main

// postgresMutants break the rules of walle postgres.
func postgresMutants() []mutant {
	const (
		command  = "cmd/walle/postgres"
		decide   = "failover/decide"
		instance = "failover/instance"
	)
	model := test{decide, "^TestExplore$"}
	return []mutant{
		{name: "postgres: commits are confirmed before the first backup", dir: decide, file: "state.go", rests: "P1", test: model,
			old: "if len(s.Backups) == 0 {", new: "if false {"},
		{name: "postgres: the guard ignores the lease", dir: instance, file: "guard.go", rests: "P2", test: test{instance, "^TestGuard$"},
			old: "expiry.Reset(d)", new: "expiry.Stop()"},
		{name: "postgres: a former primary starts with its own WAL", dir: decide, file: "join.go", rests: "P3", test: model,
			old: "return Offer", new: "return Follow"},
		{name: "postgres: unconfirmed commits are shown without WALLE", dir: decide, file: "join.go", rests: "P3", test: model,
			old: "d.WasPrimary || d.History.Last().Timeline == led", new: "d.WasPrimary"},
		{name: "postgres: a promotion skips the last record", dir: decide, file: "promote.go", rests: "P4", test: model,
			old: "RecordEnd(next, length) > s.End", new: "RecordEnd(next, length) >= s.End"},
		{name: "postgres: a timeline is reserved twice", dir: decide, file: "state.go", rests: "P5", test: model,
			old: "max(s.Reserved, s.Timeline()) + 1", new: "s.Timeline() + 1"},
		{name: "postgres: WAL of an ended timeline is offered", dir: decide, file: "join.go", rests: "P6", test: model,
			old: "case t == s.Timeline():", new: "case t <= s.Timeline():"},
		{name: "postgres: the slot holds no WAL at first", dir: "failover/physical", file: "receiver.go", rests: "P7",
			test: test{"failover/physical", "^TestSlot_Slow$"}, old: " RESERVE_WAL", new: ""},
		{name: "postgres: a backup expires while it is needed", dir: decide, file: "backup.go", rests: "P8", test: model,
			old: "!backups[1].Time.After(horizon)", new: "!backups[0].Time.After(horizon)"},
		{name: "postgres: a stranger's directory is rewound", dir: decide, file: "join.go", rests: "P9", test: model,
			old: "d.Copied || step == Rewind || step == Clone", new: "d.Copied || step == Clone"},
		{name: "postgres: a replaced directory is deleted", dir: instance, file: "replace.go", rests: "P10",
			test: test{instance, "^TestMoveAside$"}, old: "os.Rename(in.Data, aside)", new: "os.RemoveAll(in.Data)"},
		{name: "postgres: a replay that stands still passes for healthy", dir: decide, file: "stall.go", rests: "P11",
			test: test{decide, "^TestStall$"}, old: "if !r.Stands {", new: "if !r.Stands || r.Busy {"},
		{name: "postgres: an altered directory is trusted", dir: decide, file: "join.go", rests: "P12", test: model,
			old: "d.Member && altered &&", new: "false &&"},
		{name: "postgres: an altered directory is replaced if it is invalid", dir: decide, file: "join.go", rests: "P12", test: model,
			old: "case d.Invalid && altered:", new: "case false:"},
		{name: "postgres: standby.signal can be moved away and back", dir: decide, file: "traces.go", rests: "P12",
			test: test{decide, "^TestHandledSeal$"}, old: "t.Handled &&", new: "false &&"},
		{name: "postgres: a failed switch overrides the priorities", dir: decide, file: "promote.go", rests: "P4",
			test: test{decide, "^TestSecondChoice$"}, old: "names = append(names, s.Successor)", new: "return []string{s.Successor}"},
		{name: "postgres: a failover shortens the history", dir: decide, file: "keep.go", rests: "P8",
			test: test{decide, "^TestKeeper$"}, old: "k.Name == me.Name", new: "k.Name != me.Name"},
		{name: "postgres: single-user mode goes unnoticed without the seal", dir: decide, file: "join.go", rests: "P12", test: model,
			old: "d.Past.Restarted ||", new: "false ||"},
		{name: "postgres: a spool continues another's upload", dir: "failover/ledger", file: "resume.go", rests: "P8",
			test: test{command, "^TestUploadsDoNotMix_Slow$"}, old: "s.Upload.Spool != spool.ID()", new: "!s.Upload.Pending()"},
	}
}
