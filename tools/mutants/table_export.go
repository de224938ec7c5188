package main

// exportMutants make a dump that PostgreSQL refuses, or that differs from the tables.
func exportMutants() []mutant {
	const dir, rests = "query/pgcatalog", "PostgreSQL loads what pg_dump has written"
	export := test{"pgfront", "^TestExportedCatalog$"}
	return []mutant{
		{name: "export: pg_dump sees WALLE's own relations", dir: dir, file: "export.go", rests: rests,
			test: export, old: "return d.EntryID < 0", new: "return false"},
		{name: "export: pg_dump sees an index on an expression", dir: dir, file: "export.go", rests: rests,
			test: export, old: "k.Columns[i] < 0 ||", new: "i < 0 ||"},
	}
}
