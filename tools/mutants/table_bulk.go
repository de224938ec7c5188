package main

// bulkMutants make COPY and walle load store other rows than the user expects.
func bulkMutants() []mutant {
	const atomic = "only a fault leaves a part of a COPY"
	failed, begun := test{"pgfront", "^TestFailedCopyLeavesNothing$"}, test{"pgfront", "^TestCopyThatHasBegun$"}
	return []mutant{
		{name: "bulk: COPY does not compare its groups with each other", dir: "pgfront/statement/copying", file: "keys.go", rests: atomic, test: failed,
			old: "if conflict == nil {", new: "if conflict == nil || err == nil {"},
		{name: "bulk: COPY does not compare its keys with the stream", dir: "pgfront/statement/copying", file: "keys.go", rests: atomic, test: failed,
			old: "if last != 0 {", new: "if last != 0 && false {"},
		{name: "bulk: a cancellation stops a COPY that has begun to append", dir: "pgfront/statement/copying", file: "groups.go", rests: atomic, test: begun,
			old: "s.Unlimited().Uninterrupted(ctx)", new: "context.WithCancel(ctx)"},
		{name: "bulk: a COPY begins beyond its quota", dir: "pgfront/statement/copying", file: "room.go", rests: atomic, test: test{"pgfront", "^TestCopyBeyondQuota$"},
			old: "d.ID, need)", new: "d.ID, 0)"},
		{name: "bulk: a long COPY lets its lease expire", dir: "pgfront/statement/copying", file: "in.go", rests: "a COPY keeps its claim",
			test: test{"pgfront", "^TestLongCopyKeepsClaim$"}, old: "return in.session.RenewClaim(ctx, in.group.Claim())", new: "return nil"},
		{name: "bulk: a row with an unknown key is loaded as a document", dir: "cmd/walle/load/table", file: "fields.go",
			rests: "fields go to their columns", test: test{"cmd/walle/load", "^TestRowsOrDocuments$"},
			old: " || known > 1", new: ""},
		{name: "bulk: a counter that is behind makes new rows look like repeats", dir: "cmd/walle/load", file: "fill.go",
			rests: "--skip-existing skips only for the keys of the input", test: test{"cmd/walle", "^TestLoadBehindCounter_Slow$"},
			old: "if !generated {", new: "if generated {"},
		{name: "bulk: a load forgets where a failed run was to begin", dir: "cmd/walle/load", file: "start.go",
			rests: "each line is appended once", test: test{"cmd/walle/load", "^TestDeclare$"},
			old: "case s.fromLine > 1:", new: "case false:"},
		{name: "bulk: Ctrl-C stores the half row at the end of a pipe", dir: "cmd/walle/internal/interrupt", file: "interrupt.go",
			rests: "no entry is cut off", test: test{"cmd/walle/internal/interrupt", "^TestSignalBeforeEnd$"},
			old: "\t\tawaitDelivery()\n", new: ""},
		{name: "bulk: a backup forgets a trim that has freed a further key", dir: "cmd/walle/backup", file: "copy.go",
			rests: "a restored table has no key twice", test: test{"cmd/walle/backup", "^TestFurtherKeyAcrossTrim$"},
			old: " || c.Schema.HasFurtherKeys()", new: ""},
	}
}
