package main

// snapshotMutants break the rules by which a transaction has one snapshot or fails, and those of the agreed clock.
func snapshotMutants() []mutant {
	const cut, clock, reading, one = "engine/cut", "engine/clock", "pgfront/reading", "a transaction has one snapshot"
	later, premises := test{"pgfront", "^TestLaterStreamsAreCut$"}, test{"pgfront", "^TestCutKeepsPremises$"}
	erased, cutOff := test{"pgfront", "^TestErasedEntriesOfLaterStream$"}, test{"pgfront", "^TestReadsOfCutOffNode$"}
	lasts, first := test{clock, "^TestCorrectionLasts$"}, test{clock, "^TestFirstNodesTakeEarlierTime$"}
	return []mutant{
		{name: "snapshots: SERIALIZABLE is not cut", dir: reading, file: "pins.go", rests: one, test: later,
			old: "len(added) == 0 ||", new: "len(added) == 0 || ps.pinner.exact ||"},
		{name: "snapshots: one warning excuses all later streams", dir: reading, file: "pins.go", rests: one, test: later,
			old: "len(added) == 0 ||", new: "len(added) == 0 || !ps.warned.Due(rd.Hazards, hazard.SkewedSnapshot) ||"},
		{name: "snapshots: a shared stream with own rows is not cut", dir: reading, file: "pins.go", rests: one, test: later,
			old: ".First != 0", new: ".Rows != 0"},
		{name: "snapshots: a cut hides the premise of an insert", dir: reading, file: "premises.go", rests: one, test: premises,
			old: "case kept == nil:", new: "case true:"},
		{name: "snapshots: a failed cut only warns", dir: reading, file: "doubt.go", rests: "C4", test: erased,
			old: `cut.DoubtOf(unfit) != ""`, new: "true"},
		{name: "snapshots: a retention fails a dump", dir: "control/retention", file: "retention.go", rests: "C3", test: erased,
			old: "t.cfg.Engine.Pins.NoteExpired(d.ID, first)", new: ""},
		{name: "snapshots: a retention overtakes a first reader", dir: "engine/grace", file: "keeper.go", rests: "G1",
			test: test{"engine/grace", "^TestRetentionAwaitsFirstReader$"}, old: " && w.Below > s.expired", new: ""},
		{name: "snapshots: ten minutes have no margin", dir: "engine/grace", file: "keeper.go", rests: "G2",
			test: test{"engine/grace", "^TestTenMinutes$"}, old: " + 30*time.Second", new: " + sweepEvery"},
		{name: "snapshots: a cut-off node says nothing", dir: reading, file: "snapshot.go", rests: "a stale read warns", test: cutOff,
			old: "rd.warnIfCutOff(views...)", new: ""},
		{name: "snapshots: streams wait one after the other", dir: "engine", file: "ends.go", rests: "waits do not add up", test: cutOff,
			old: "awaiting.Go(await)", new: "await()"},
		{name: "snapshots: any erased entries are excused", dir: cut, file: "rewind.go", rests: "C3", test: test{cut, "^TestErased$"},
			old: "!c.streams.IsExpired(ctx, p, p.First)", new: "false"},
		{name: "snapshots: a doubt hides a failure", dir: cut, file: "doubt.go", rests: "C4", test: test{cut, "^TestErased$"},
			old: `DoubtOf(b) == ""`, new: "false"},
		{name: "snapshots: only 64 streams are cut", dir: cut, file: "cut.go", rests: "C1", test: test{"server/sim", "^TestDumpsOfManyStreams$"},
			old: "if c.fixed != nil {", new: "if c.fixed != nil && len(c.pins) < maxEarlier {"},
		{name: "snapshots: many quiet streams are all asked again", dir: cut, file: "backdate.go", rests: "a dump takes linear time",
			test: test{cut, "^TestManyStreams$"}, old: "len(c.pins) < maxEarlier", new: "true"},
		{name: "snapshots: a date that has passed was never ahead", dir: cut, file: "backdate.go", rests: "C1",
			test: test{cut, "^TestAheadAtFirstRead$"}, old: "c.isAhead(at, c.answered)", new: "false"},
		{name: "snapshots: a date that has passed hides a later stream", dir: cut, file: "rewind.go", rests: "C2",
			test: test{cut, "^TestAheadAtFirstRead$"}, old: "p.Confirmed && c.isAhead", new: "false && c.isAhead"},
		{name: "snapshots: a clock within a minute is not corrected", dir: clock, file: "correct.go", rests: "C1", test: lasts,
			old: "if !c.known {", new: "if !c.known || c.own.agrees(c.agreed) {"},
		{name: "snapshots: a slow answer undoes a correction", dir: clock, file: "agree.go", rests: "A1", test: lasts,
			old: "current > end.high", new: "current > end.best"},
		{name: "snapshots: a node ignores the time of its peers", dir: clock, file: "agree.go", rests: "A2", test: lasts,
			old: "r.corrects &&", new: "false &&"},
		{name: "snapshots: the first nodes keep a time that is ahead", dir: clock, file: "compare.go", rests: "A3", test: first,
			old: "current = earliest", new: "current = shown"},
		{name: "snapshots: a node starts before its stored dates", dir: clock, file: "compare.go", rests: "A3",
			test: test{clock, "^TestStartAfterStoredDates$"}, old: "max(current, c.floor)", new: "current"},
		{name: "snapshots: a node slews from its start", dir: clock, file: "compare.go", rests: "C1", test: lasts,
			old: "c.settled && shown", new: "shown"},
		{name: "snapshots: a clock steps back", dir: clock, file: "compare.go", rests: "C1", test: test{clock, "^TestSlewsBack$"},
			old: "c.slew.lead = shown - c.agreed", new: ""},
		{name: "snapshots: a transaction forgets a step of the clock", dir: clock, file: "compare.go", rests: "C4", test: first,
			old: "c.skew.Total += min(rise, Tolerance)", new: ""},
	}
}
