package main

// archiveMutants make the archive lose, hide or replace entries.
func archiveMutants() []mutant {
	const archive, object, archiver = "archive", "archive/object", "control/archiver"
	scene := func(name string) test { return test{archiver, "^" + name + "$"} }
	return []mutant{
		{name: "archive takes any object with the right ids", dir: object, file: "manifest.go", rests: "A1",
			test: test{object, ""}, old: "ok = ok && n.Last == want.Last", new: "ok = false"},
		{name: "archive does not read a new object back", dir: archiver, file: "upload.go", rests: "A2",
			test: scene("TestBadWrites"), old: "return v.cfg.Archive.Verify(ctx, st, name)", new: "return nil"},
		{name: "archive does not compare an object with the stream", dir: archive, file: "verify.go", rests: "A2",
			test: scene("TestObjectOfAnotherHistory"), old: " || scan.Entry().Chain != n.Chain", new: ""},
		{name: "archive evicts before the record is written", dir: archiver, file: "evict.go", rests: "A2",
			test: scene("TestBadWrites"), old: " || !v.isRecorded()", new: ""},
		{name: "archive evicts without reading the object again", dir: archiver, file: "evict.go", rests: "A2",
			test: scene("TestDamageBeforeEviction"), old: "if !slices.Contains(v.verified, n) {", new: "if slices.Contains(v.verified, n) {"},
		{name: "archive trusts a write below a mount point", dir: archiver, file: "visit.go", rests: "A2",
			test: scene("TestBadWrites"), old: "return st.Folder.Check(ctx)", new: "return nil"},
		{name: "archive deletes objects without a delay", dir: archiver, file: "sweep.go", rests: "A3",
			test: scene("TestTrimAndDrop"), old: ">= grace", new: ">= 0"},
		{name: "archive deletes by an outdated delay", dir: archiver, file: "sweep.go", rests: "A3",
			test: scene("TestDelayRaisedDuringSweep"), old: " || !isOver(cut, s.Archive().Grace())", new: ""},
		{name: "archive deletes an object that is partly trimmed", dir: archiver, file: "sweep.go", rests: "A3",
			test: scene("TestTrimAndDrop"), old: "if n.Last < cut.Below {", new: "if n.First < cut.Below {"},
		{name: "archive takes an eviction for a trim", dir: archive, file: "bounds.go", rests: "A4",
			test: scene("TestEvictionIsNotTakenForTrim"), old: "{First: first}, first >= local", new: "{First: max(first, local)}, true"},
		{name: "archive does not name a damaged object", dir: archive, file: "read.go", rests: "A5",
			test: scene("TestDamageAfterEviction"), old: "errors.AsType[*DamageError](err); ok {", new: "errors.AsType[*DamageError](nil); ok {"},
		{name: "archive is no survivor of a recovery", dir: "catalog/state", file: "archive.go", rests: "A6",
			test: scene("TestSurvivorEndsBeforeArchive"), old: "a.Floor, a.First = a.Last,", new: "a.Floor, a.First = a.Floor,"},
		{name: "archive's records are ignored by a recovered catalog", dir: "control/recovery", file: "archive.go", rests: "A6",
			test: scene("TestRecoveredCatalogFindsArchive"), old: "if newest.Revision == 0 ||", new: "if true ||"},
		{name: "archive moves back after a recovery", dir: "catalog/state", file: "archive.go", rests: "A6",
			test: scene("TestRecoveredCatalogFindsMove"), old: "a.Location); ok {", new: "0); ok {"},
		{name: "archive evicts beside a copy of the cluster", dir: archiver, file: "evict.go", rests: "A7",
			test: scene("TestDisputeHoldsEviction"), old: "case st.Disputed:", new: "case false:"},
		{name: "archive's failure leaves a gap in a pipeline", dir: "sequencer", file: "sequencer.go", rests: "S7",
			test: scene("TestVersionsOfEvictedKeys"), old: "return q.fail(d)", new: "return q.flight.add(d)"},
	}
}
