package main

// validationMutants break the steps by which a table with rows gets a key, a check or NOT NULL.
func validationMutants() []mutant {
	const holds, undone = "all rows satisfy a valid rule", "a failed validation leaves nothing"
	races, cancelled := test{"pgfront", "^TestRuleRacesWithRow$"}, test{"pgfront", "^TestCancelledValidation$"}
	replaced := test{"pgfront", "^TestReplacedRuleRacesWithRow$"}
	list := []mutant{
		{name: "the rows that arrive meanwhile are not tested", file: "validation.go", rests: holds, test: races,
			old: "if err := v.rows.run(ctx, v.desc); err != nil {", new: "if err := ctx.Err(); err != nil {"},
		{name: "a refuted key stays", file: "validation.go", rests: undone, test: races,
			old: "k.Dropped = k.Dropped || k.NotValid", new: "_ = k"},
		{name: "a cancelled check stays", file: "validation.go", rests: undone, test: cancelled,
			old: "c.Dropped = c.Dropped || c.NotValid", new: "_ = c"},
		{name: "a cancel leaves half a statement", file: "validation.go", rests: undone, test: cancelled,
			old: "ctx = lasting", new: "_ = lasting"},
		{name: "half a statement passes for none", file: "validation.go", rests: undone, test: test{"pgfront", "^TestValidationFailsHalfway$"},
			old: "case !isUndoable:", new: "case false:"},
		{name: "a replaced rule goes at once", file: "validation.go", rests: undone, test: replaced,
			old: "v.replaced = keepReplaced(v.session, v.before, schema)", new: ""},
		{name: "a stand-in stays", file: "validation.go", rests: undone, test: replaced,
			old: "v.replaced.restore(v.session, now.Name, schema)", new: ""},
		{name: "a primary key allows nulls", file: "unique_alter.go", rests: holds, test: races,
			old: "k.Constraint == state.PrimaryKey && i <", new: "false && i <"},
	}
	for i := range list {
		list[i].name, list[i].dir = "validation: "+list[i].name, "pgfront/admin"
	}
	return list
}
