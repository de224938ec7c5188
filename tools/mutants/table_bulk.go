package main

// bulkMutants make COPY and walle load store other rows than the user expects.
func bulkMutants() []mutant {
	const prefix, atomic = "a failed COPY leaves a prefix", "a COPY into a table is atomic while it fits"
	failed, waits := test{"pgfront", "^TestFailedCopyLeavesPrefix$"}, test{"pgfront", "^TestCopyWaitsForBuffer$"}
	return []mutant{
		{name: "bulk: COPY goes on after a duplicate key", dir: "pgfront", file: "copy_groups.go", rests: prefix, test: failed,
			old: "p.desc.Schema.HasUniqueKey() || ", new: ""},
		{name: "bulk: COPY into a table appends group by group", dir: "pgfront", file: "copy_buffer.go", rests: atomic, test: failed,
			old: " || p.desc.Schema.IsTable()", new: ""},
		{name: "bulk: the wait for memory ends a COPY's atomicity", dir: "pgfront", file: "copy_buffer.go", rests: atomic, test: waits,
			old: "b.until = time.Now().Add(left)", new: "_ = left"},
		{name: "bulk: a silent client's rows stay in the buffer", dir: "pgfront", file: "copy_in.go", rests: atomic,
			test: test{"pgfront", "^TestOpenCopyAppends$"}, old: "setReadDeadline(in.buffer.until)", new: "setReadDeadline(time.Time{})"},
		{name: "bulk: a row with an unknown key is loaded as a document", dir: "cmd/walle/load/table", file: "fields.go",
			rests: "fields go to their columns", test: test{"cmd/walle/load", "^TestRowsOrDocuments$"},
			old: " || known > 1", new: ""},
		{name: "bulk: a counter that is behind makes new rows look like repeats", dir: "cmd/walle/load", file: "fill.go",
			rests: "--skip-existing skips only for the keys of the input", test: test{"cmd/walle", "^TestLoadBehindCounter_Slow$"},
			old: "if !generated {", new: "if generated {"},
		{name: "bulk: a load forgets where a failed run was to begin", dir: "cmd/walle/load", file: "start.go",
			rests: "each line is appended once", test: test{"cmd/walle/load", "^TestDeclare$"},
			old: "case s.fromLine > 1:", new: "case false:"},
		{name: "bulk: Ctrl-C stores the half row at the end of a pipe", dir: "cmd/walle/interrupt", file: "interrupt.go",
			rests: "no entry is cut off", test: test{"cmd/walle/interrupt", "^TestSignalBeforeEnd$"},
			old: "\t\tawaitDelivery()\n", new: ""},
		{name: "bulk: a backup forgets a trim that has freed a further key", dir: "cmd/walle/backup", file: "copy.go",
			rests: "a restored table has no key twice", test: test{"cmd/walle/backup", "^TestFurtherKeyAcrossTrim$"},
			old: " || c.Schema.HasFurtherKeys()", new: ""},
	}
}
