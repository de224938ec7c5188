package main

// furtherMutants break further keys, which are a table's unique keys besides its main key. They also break the rule S16
// of package sequencer: a request waits for a transaction block that has checked one of its keys. The function
// sequencerMutants fills in their remaining fields.
func furtherMutants() []mutant {
	const unique = "keys are unique"
	changes, rivals := inSim("TestFurtherKeyComesAndGoes"), inSim("TestRivalWaits")
	late := inSim("TestKeyIsBuiltFirst")
	return []mutant{
		{name: "a further key is forgotten with the cache", file: "lookup.go", rests: unique,
			old: "version: max(p.given, 1)", new: "version: p.given"},
		{name: "the nulls of a further key are equal", file: "key.go", rests: "a conflict has a reason",
			old: "return p, p.key != nil", new: "return p, true"},
		{name: "a further key passes for a retry", file: "versions.go", rests: "a retry is exact", test: inSim("TestFurtherKeyIsNoRetry"),
			old: "mode == SkipSame && keys[0].given == 0", new: "mode == SkipSame"},
		{name: "a new further key waits for the next claim", file: "sequencer.go", rests: unique, test: changes,
			old: "!haveSameKeys(loaded, q.columns)", new: "!haveSameKeys(loaded, loaded)"},
		{name: "a row misses a new further key", file: "columns.go", rests: "S10", test: changes,
			old: "FurtherKey(conflict.Further).Since > p.after", new: "FurtherKey(conflict.Further).Since < 0"},
		{name: "a key is enforced before it is built", file: "key.go", rests: "a conflict has a reason", test: late,
			old: "return f.Building", new: "return false"},
		{name: "a built key waits for the next claim", file: "key.go", rests: unique, test: late,
			old: "enforcedOf(a), enforcedOf(b)", new: "keys.FurtherOf(a), keys.FurtherOf(b)"},
		{name: "a null passes the check that stands for NOT NULL", file: "columns.go", rests: "S10", test: inSim("TestNotNullCheck"),
			old: "isNotNull && !c.Dropped &&", new: "isNotNull && false &&"},
		{name: "a dropped further key stays a target", file: "columns.go", rests: "S10", test: changes,
			old: " || columns.FurtherKey(n).Dropped", new: ""},
		{name: "a row misses a new NOT NULL", file: "columns.go", rests: "S10", test: changes,
			old: "columns.Columns[i].BecameNotNull() &&", new: "false &&"},
		{name: "a rival does not wait", file: "marks.go", rests: "S16", test: rivals,
			old: "p.latest.mark = own", new: "_ = own"},
		{name: "a rival holds up the commit that it waits for", file: "aside.go", rests: "S16", test: rivals,
			old: "if a.rivals[j.sessionID()] {", new: "if false {"},
		{name: "a rival outwaits a rollback", file: "marks.go", rests: "S16", test: rivals,
			old: "delete(m.open, j.blockID())", new: ""},
	}
}
