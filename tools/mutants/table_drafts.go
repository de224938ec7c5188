package main

// draftMutants break the DDL of a transaction.
func draftMutants() []mutant {
	const atomic, folded = "DDL is transactional", "catalog/state"
	judged, crashes := inSim("TestDraftIsJudgedByTheFold"), inSim("TestDraftCommitCrashes")
	scripts := test{"pgfront", "^TestDraftScripts$"}
	return []mutant{
		{name: "a draft ignores a change of its table", dir: folded, file: "tables_changed.go", rests: atomic, test: judged,
			old: "!exists || d.tableSum() != t.From", new: "!exists || d == nil"},
		{name: "a draft ignores a rename of its table", dir: folded, file: "tables_changed.go", rests: atomic, test: judged,
			old: "StreamCreated{Name: d.Name, ", new: "StreamCreated{"},
		{name: "a draft ignores a change of rights", dir: folded, file: "tables_changed.go", rests: atomic, test: judged,
			old: "c.Rights.From != s.rights.Version", new: "false"},
		{name: "a draft takes the name of another kind of relation", dir: folded, file: "tables_changed.go", rests: atomic,
			test: test{"pgfront", "^TestDraftsRaceForName$"}, old: ` || s.checkNames("change", before, after) != nil`, new: ""},
		{name: "a draft that fails leaves a part", dir: folded, file: "tables_changed.go", rests: atomic, test: judged,
			old: "if out.Err == nil {", new: "if true {"},
		{name: "a draft's tables get no replicas", dir: "catalog", file: "follow.go", rests: atomic, test: crashes,
			old: "u.gain(t.Created, out.Tables[i])", new: "u.gain(nil, out.Tables[i])"},
		{name: "a draft's drops keep their replicas", dir: "catalog", file: "follow.go", rests: atomic, test: crashes,
			old: "part = &state.StreamDropped{ID: t.ID}", new: "part = nil"},
		{name: "a draft outlasts its role's ownership", dir: folded, file: "draft.go", rests: atomic, test: scripts,
			old: "case now.ID != 0 && ", new: "case false && "},
		{name: "a draft forgets its counters", dir: folded, file: "tables_changed.go", rests: atomic, test: scripts,
			old: "= t.Counted, ", new: "= d.Counted, "},
		{name: "a draft's rules need no validation", dir: "pgfront/admin", file: "draft.go", rests: atomic, test: scripts,
			old: "if wanted.isEmpty() {", new: "if true {"},
		{name: "a draft is committed before its rows are tried", dir: "pgfront/session", file: "draft_commit.go", rests: atomic, test: scripts,
			old: "s.shared.try(ctx, trial).verdict(ctx)", new: "sequencer.Result{}, error(nil)"},
		{name: "a draft vouches for rows without a check", dir: "sequencer", file: "empty.go", rests: "S10", test: scripts,
			old: "return p.after >= columns.ChangedAt()", new: "return true"},
		{name: "a draft's rows miss its own check", dir: "pgfront/session", file: "draft_commit.go", rests: "S10", test: scripts,
			old: "g.planned = sequencer.PlannedAt(s.tx.statementTime, table.Schema)", new: "_ = sequencer.Planned{}"},
		{name: "a draft drops what it has copied", dir: "pgfront/session", file: "draft_rows.go", rests: atomic, test: scripts,
			old: "mayBeCopied := fills || ", new: "mayBeCopied := false && fills || "},
		{name: "a draft drops what it has read", dir: "pgfront/session", file: "draft_rows.go", rests: atomic, test: scripts,
			old: "t.read[rel.Desc().OID] = true", new: "_ = rel"},
		{name: "a draft with rows is repeated", dir: "pgfront/session", file: "draft.go", rests: atomic, test: scripts,
			old: "t.draft.statements = nil\n\treturn explainOvertaken", new: "return explainOvertaken"},
		{name: "a draft whose outcome is missed counts as overtaken", dir: "catalog", file: "waiting.go", rests: atomic,
			test: inSim("TestMissedOutcomeOfDraft"), old: "\t\twaiter.done()\n\t}\n\tw.on = nil", new: "waiter.out.Err = waiter.err\nwaiter.done()\n}\nw.on = nil"},
		{name: "a draft's drop is repeated", dir: "pgfront/session", file: "draft.go", rests: atomic, test: scripts,
			old: " && d.Changes().MeansSame(d.session.node.cfg.Catalog.Snapshot())", new: ""},
	}
}
