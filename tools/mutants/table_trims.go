package main

// failedTrimMutants make a durable decision depend on a trim that only one replica has.
func failedTrimMutants() []mutant {
	const (
		dispatch = "consumer/dispatch"
		latest   = "b, err := s.Engine.Latest(ctx, stream.ID, stream.Config)"
		known    = "_, err = s.Engine.ReadPoint(ctx, stream.ID, stream.Config)\nb, _ := s.Engine.Known(stream.ID)"
	)
	jobs, slot := inSim("TestJobsOutlastFailedTrim"), test{"pgfront/slots", "TestSlotMeetsFailedTrim"}
	list := []mutant{
		{name: "a dispatcher believes it", dir: dispatch, file: "trim.go", test: jobs,
			old: "s.trims.collect(wait))", new: "s.heard)"},
		{name: "an ACK waits for its confirmation", dir: dispatch, file: "trim.go", test: inSim("TestAckDoesNotWaitForTrim"),
			old: "s.trims.collect(wait))", new: "s.trims.collect(true))"},
		{name: "the wait for a confirmation loses a postponed job", dir: "consumer/queue", file: "queue.go",
			test: inSim("TestPostponedJobIsTrimmed"), old: " && it.putOffTo == 0", new: ""},
		{name: "SKIP TRIMMED gives up its jobs", dir: dispatch, file: "control.go", test: jobs, old: latest, new: known},
		{name: "a consumer begins after it", dir: "consumer", file: "service.go", test: inSim("TestConsumerBeginsBeforeFailedTrim"),
			old: latest, new: known},
		{name: "a validation passes over it", dir: "sequencer", file: "scan.go", test: inSim("TestValidationSeesEntriesOfFailedTrim"),
			old: "target, trimmed.First)", new: "target, 1)"},
		{name: "retention takes a holder for lost", dir: "control/retention", file: "hold.go", test: inSim("TestHoldOutlastsFailedTrim"),
			old: "if err == nil && slices.ContainsFunc(needs, isTrimmed) {", new: "if false {"},
		{name: "TRIM skips its checks", dir: "pgfront/admin", file: "trim.go", test: test{"pgfront/admin", "TestCheckTrimAfterFailedTrim"},
			old: "s.Cluster().Engine.Latest(", new: "s.Cluster().Engine.Bounds("},
		{name: "a slot begins after it", dir: "pgfront/slots", file: "seek.go", test: slot,
			old: "view.Engine.Latest(", new: "view.Engine.Bounds("},
		{name: "an unbound slot is lost by it", dir: "pgfront/slots", file: "seek.go", test: slot,
			old: "c.confirmTrim(ctx, trimmed.ID+1)", new: "c.confirmTrim(ctx, 1)"},
		{name: "a slot stops inside a group", dir: "pgfront/slots", file: "group.go", test: slot,
			old: "c.confirmTrim(ctx, failed.First)", new: "c.confirmTrim(ctx, 1)"},
		{name: "a backup lacks its entries", dir: "pgfront/reading", file: "backup.go", test: test{"pgfront/reading", "TestBackupMeetsFailedTrim"},
			old: "if pin.Confirmed && !evicted {", new: "if false && !evicted {"},
	}
	for i := range list {
		m := &list[i]
		m.name, m.rests = "failed trim: "+m.name, "nothing durable rests on a failed trim"
	}
	return list
}
