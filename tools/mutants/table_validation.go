package main

// validationMutants break the steps by which a table with rows gets a key, a check or NOT NULL.
func validationMutants() []mutant {
	const holds, undone, folded = "all rows satisfy a valid rule", "a failed validation leaves nothing", "catalog/state"
	races, rules := test{"pgfront", "^TestRuleRacesWithRow$"}, test{"pgfront", "^TestTrialRules$"}
	outlast, early := test{"pgfront", "^TestRowsOutlastTrial$"}, inSim("TestWriterHearsOfKeyFirst")
	list := []mutant{
		{name: "the rows that arrive meanwhile are not tested", dir: "commit", file: "commit.go", rests: holds, test: races,
			old: "a.Test(ctx, d, t.wanted)", new: "ctx.Err()"},
		{name: "a refuted key stays", dir: folded, file: "prepared.go", rests: undone, test: inSim("TestCommitFaults"),
			old: "d.Schema, d.Mark = d.schemaAfterAbandon(), Mark{}", new: "d.Mark = Mark{}"},
		{name: "a primary key allows nulls", dir: "pgfront/admin", file: "unique_alter.go", rests: holds, test: races,
			old: "k.Constraint == state.PrimaryKey && i <", new: "false && i <"},
		{name: "writers ignore trial checks", dir: "pgfront/statement/insert", file: "generated.go", rests: holds, test: rules,
			old: "if desc.HasTrial() {", new: "if false {"},
		{name: "a trial key skips a row", dir: "sequencer", file: "versions.go", rests: undone, test: rules,
			old: " && !p.of.isTrial", new: ""},
		{name: "a trial key says that a row exists", dir: "sequencer", file: "sequencer.go", rests: undone, test: rules,
			old: " || q.isTrialConflict(d.Err)", new: ""},
		{name: "a trial check's fence ends with it", dir: "sequencer", file: "columns.go", rests: holds, test: outlast,
			old: "(c.Dropped && !c.Fenced)", new: "c.Dropped"},
		{name: "a marked table's sequencer lags", dir: "sequencer", file: "lease.go", rests: holds, test: early,
			old: " || d.Mark.IsSet()", new: ""},
		{name: "the sequencer misses the mark", dir: "commit", file: "commit.go", rests: holds, test: early,
			old: "a.Sequencer.AwaitChecked(ctx, a.current(t.table))", new: "ctx.Err()"},
		{name: "a backup has trial rules", dir: folded, file: "dump.go", rests: undone, test: test{folded, "^TestDumpDuringCommit$"},
			old: "Schema: d.schemaAfterAbandon(),", new: "Schema: d.Schema,"},
	}
	for i := range list {
		list[i].name = "validation: " + list[i].name
	}
	return list
}
