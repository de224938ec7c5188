package main

// definitionMutants let CREATE OR ALTER lose entries, apply half a change, or succeed too early.
func definitionMutants() []mutant {
	const harmless, whole = "a former definition does no harm", "a definition is applied as a whole"
	folds := test{"catalog/state", "^TestDefine"}
	return []mutant{
		{name: "define: an overtaken comparison counts", dir: "catalog/state", file: "define.go", rests: harmless, test: folds,
			old: "old.DefinitionSum() != c.From", new: "false"},
		{name: "define: columns change although an option fails", dir: "catalog/state", file: "define.go", rests: whole, test: folds,
			old: "f.checkAltered(old, &c.Altered); err != nil", new: "f.checkAltered(old, &c.Altered); false"},
		{name: "define: new columns are not awaited", dir: "catalog/state", file: "define.go", rests: whole, test: folds,
			old: "out.Pending == nil", new: "false"},
		{name: "define: a renamed column comes back", dir: "pgfront/definition", file: "columns.go", rests: harmless,
			test: test{"pgfront", "^TestDefineAfterRename$"}, old: "c.snapshot.ColumnKnownAs(c.desc, name) >= 0", new: "false"},
		{name: "define: a removed limit comes back", dir: "pgfront/definition", file: "compare.go", rests: harmless,
			test: test{"pgfront", "^TestDefineAfterLiftedLimit$"}, old: "return Kept, \"The stream's limit", new: "return Applied, \"The stream's limit"},
		{name: "define: a retention is shortened", dir: "pgfront/definition", file: "compare.go", rests: harmless,
			test: test{"pgfront", "^TestDefineAtOnce$"}, old: "return Kept, \"The limit was raised", new: "return Applied, \"The limit was raised"},
	}
}
