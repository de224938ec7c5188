package main

import "cmp"

// sequencerMutants break the rules of package sequencer, and its versions.
func sequencerMutants() []mutant {
	list := []mutant{
		{name: "a conflict is answered before what it saw is committed", file: "flight.go", rests: "S1",
			old: "	f.decisions.push(d)\n",
			new: `	alone := !d.appends && d.refusal == nil
	for _, earlier := range f.decisions.all() {
		alone = alone && earlier.inlet != d.inlet
	}
	if alone {
		d.inlet.replier.answer(&d.answer)
		return nil
	}
	f.decisions.push(d)
`},
		{name: "a new sequencer ignores the log", file: "key.go", rests: "S1",
			old: "newCache(q.next - 1)", new: "newCache(0)"},
		{name: "an older pipe is served beside a newer one", file: "inlet.go", rests: "S2", hunter: scenes,
			old: "older = q.inlets[in.from]",
			new: "if kept := q.inlets[in.from]; kept != nil { q.inlets[in.from+replication.NodeID(in.number<<20)] = kept }"},
		{name: "the requests of a broken pipe are sent again", file: "pipe.go", rests: "S3",
			old: "untaken && r.done != nil", new: "r.done != nil"},
		{name: "an append with an unknown outcome counts as not taken", file: "flight.go", rests: "S3", hunter: scenes,
			old: "doubtful := kind == engine.KindUnknown || ", new: "doubtful := "},
		{name: "pipes end while appends are in flight", file: "lease.go", rests: "S4",
			old: "if q.claim != nil && q.flight.await(ctx) != nil {", new: "if false {"},
		{name: "the name is not checked", file: "sequencer.go", rests: "S5",
			old: "case j.Name != name:", new: "case name == \"\":"},
		{name: "a request is decided without a lease", file: "lease.go", rests: "S6", hunter: scenes,
			old: "!valid || period != q.period {", new: "valid && period != q.period {"},
		{name: "the catalog is not read after a gap", file: "lease.go", rests: "S6", hunter: scenes,
			old: "	_, err := q.service.cfg.Catalog.Names.ConfirmLog(ctx, q.stream)\n", new: "	var err error\n"},
		{name: "a session goes on behind a failure", file: "session.go", rests: "S7",
			old: "return r.failures != r.session.failures.Load()", new: "return false"},
		{name: "a late request is taken", file: "sequencer.go", rests: "S8", test: inSim("TestSequencerDropsLateRequest"),
			old: "case j.expired():", new: "case false:"},
		{name: "a refused group keeps its versions", file: "versions.go", rests: "versions have no holes",
			old: "if wrong != nil || j.DryRun {", new: "if j.DryRun {"},
		{name: "the cache forgets keys too early", file: "cache.go", rests: "versions do not repeat",
			old: "c.horizon, c.turned = c.turned, tail", new: "c.turned = tail"},
		{name: "a retry is not compared", file: "lookup.go", rests: "a retry is exact",
			old: "!c.schema.Repeats(data, c.job.Rows[i], c.job.given(i))", new: "len(data) == 0"},
		{name: "a retry is compared by outdated columns", file: "lookup.go", rests: "a retry is exact", hunter: scenes,
			old: "known.StreamByID(q.stream)", new: "q.desc, true"},
		{name: "a group may be partly a retry", file: "versions.go", rests: "groups are atomic", hunter: scenes,
			old: "if wrong == nil && len(accepted) > 0", new: "if false && len(accepted) > 0"},
		{name: "the option retries is read only at the start", file: "versions.go", rests: "a batch may grow",
			test: inSim("TestSequencerRowRetries"),
			old:  "q.service.cfg.Catalog.Snapshot().RetriesByRow(q.stream)", new: "q.desc.RowRetries == 2"},
		{name: "a unique key gets a second version", file: "versions.go", rests: "keys are unique",
			old: "case current > 0 && p.of.unique, ", new: "case "},
		{name: "a condition ignores the appends in flight", file: "sequencer.go", rests: "conditions hold",
			old: "*j.Unchanged != q.next-1", new: "*j.Unchanged != q.claim.Commit()"},
		{name: "a fence is left to the writer's node", file: "writer.go", rests: "S9", hunter: scenes,
			old: "return last > j.signature.checked", new: "return last > j.signature.checked && false"},
		{name: "a later session may take a settled name", file: "writer.go", rests: "S9", hunter: scenes,
			old: "(listed && last != known.own)", new: "(listed && false)"},
		{name: "a forgotten fence does not hold", file: "writer.go", rests: "S9", hunter: scenes,
			old: " || last > max(w.began, known.checked)", new: ""},
		{name: "Settle does not wait for the sequencer", file: "writer.go", rests: "S9", hunter: scenes,
			old: "w.service.awaitTaken(ctx, req)", new: "ctx.Err()"},
		{name: "a sequencer does not read a new fence", file: "lease.go", rests: "S9", hunter: scenes,
			old: " || j.announcesFence(version)", new: ""},
		{name: "rows with outdated columns are taken", file: "sequencer.go", rests: "S10", hunter: scenes,
			old: "if j.misses(q.columns)", new: "if false"},
		{name: "a node does not wait for what it has forwarded", file: "pipe.go", rests: "a session reads its appends",
			old: "p.recovered, a.seen)", new: "p.recovered, 0)"},
		{name: "a failed trim frees a key", file: "versions.go", rests: "S17", test: inSim("TestSequencerKeepsKeyOfFailedTrim"),
			old: "if first > v.keys[0].first {", new: "if false {"},
		{name: "a look-up ends at a failed trim", file: "trim.go", rests: "S17", test: inSim("TestSequencerLooksUpKeyOfFailedTrim"),
			old: "return q.confirmTrim(ctx, asError(err).First)", new: "return nil"},
		{name: "a decided batch stays parsed", file: "spares.go", rests: "idle costs little", test: inSim("TestSequencerFreesBatch"),
			old: "clear(list)", new: ""},
	}
	list = append(list, asideMutants()...)
	list = append(list, furtherMutants()...)
	list = append(list, doubtMutants()...)
	for i := range list {
		list[i].name, list[i].dir = "sequencer: "+list[i].name, "sequencer"
		list[i].hunter = cmp.Or(list[i].hunter, shared)
	}
	return append(list, sessionMutants()...)
}
