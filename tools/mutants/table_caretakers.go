package main

// caretakerMutants break the rules for a caretaker, which is a sequencer that exists only because its node reads the
// stream. The rules say when reads start a caretaker, and when it hands the stream over to a node that appends.
func caretakerMutants() []mutant {
	const rule = "steady reads get the lease, and are in nobody's way"
	return []mutant{
		{name: "a caretaker is never started", dir: "sequencer", file: "readers.go", rests: rule,
			test: inSim("TestCaretakerServesReads"), old: "q := s.sequencer(d.ID)", new: "q := s.existingSequencer(d.ID)"},
		{name: "a caretaker ends in spite of its reads", dir: "sequencer", file: "readers.go", rests: rule,
			test: inSim("TestCaretakerServesReads"), old: "q.caretaker.noteReads()", new: ""},
		{name: "a caretaker is started by rare reads", dir: "sequencer", file: "streak.go", rests: rule,
			test: inSim("TestCaretakerNeedsSteadyReads"), old: " || now.Sub(s.last) > maxPause", new: ""},
		{name: "a caretaker is started by a brief burst", dir: "sequencer", file: "streak.go", rests: rule,
			test: inSim("TestCaretakerNeedsSteadyReads"), old: " || now.Sub(s.first) < steady.For", new: ""},
		{name: "a caretaker displaces a sequencer without a lease", dir: "sequencer", file: "readers.go", rests: rule,
			test: inSim("TestCaretakerDisplacesNobody"), old: "!s.cfg.Engine.Status.IsVacant(ctx, d.ID, d.Config) || ", new: ""},
		{name: "a caretaker is kept away by rare reads", dir: "sequencer", file: "lease.go", rests: rule,
			test: inSim("TestCaretakerDisplacesNobody"), old: "timeLeft(requested)", new: "timeLeft(requested.Add(worked.Sub(requested)))"},
		{name: "a caretaker is far from the majority", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerIsFit/far_away"), old: "< state.OtherRegion", new: "<= state.OtherRegion"},
		{name: "a caretaker is being drained", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerIsFit/draining"), old: " && s.StateOf(node) == state.NodeActive", new: ""},
		{name: "a caretaker lags", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerIsFit/lagging"), old: " && report.Status.Flush >= commit && report.Status.Missing == 0", new: " && report.Config >= 0"},
		{name: "a caretaker claims again at once", dir: "sequencer", file: "readers.go", rests: rule,
			test: inSim("TestCaretakerPausesAfterFailure"), old: "reads.claimed = time.Now()", new: ""},
		{name: "a caretaker hands over without a catalog", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerStays/no_catalog"), old: "Refresh(ctx); err != nil {\n\t\treturn false", new: "Refresh(ctx); err != nil {\n\t\treturn true"},
		{name: "a caretaker hands over in spite of its own appends", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerStays/own_appends"), old: "clear(c.appends)", new: ""},
		{name: "a caretaker is what every sequencer is", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerStays/ordinary"), old: "if !c.active.Load() {", new: "if false {"},
		{name: "a caretaker names no successor", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerHandsOver"), old: "Node: *successor, ", new: ""},
		{name: "a caretaker hands over with appends in flight", dir: "sequencer", file: "caretaker.go", rests: rule,
			test: inSim("TestCaretakerAwaitsItsAppends"), old: " || q.flight.await(q.ctx) != nil", new: ""},
		{name: "a caretaker is trusted before it knows the catalog", dir: "engine", file: "claim.go", rests: rule,
			test: inSim("TestCaretakerAsksUntilInformed"), old: "c.informedIn.Store(neverInformed)", new: ""},
		{name: "a caretaker outlasts a drop", dir: "catalog", file: "drop_readers.go", rests: rule,
			test: inSim("TestCaretakerMissesDrop"), old: "|| d.Consumer != nil {", new: "|| d.Consumer != nil || d.Shared {"},
		{name: "a caretaker returns the numbers of its successor", dir: "catalog/state", file: "counter.go", rests: "S14",
			test: inSim("TestCaretakerReturnsNumbersLate"), old: "n.Owner != c.Owner || n.Block != c.Block", new: "false"},
	}
}
