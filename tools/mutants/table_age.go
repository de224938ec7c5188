package main

// ageMutants break the handling of an old catalog, whose many changes have used up many stream ids.
func ageMutants() []mutant {
	const state, recovery, found, distinct = "catalog/state", "control/recovery", "a recovery finds every stream", "OIDs are distinct"
	return []mutant{
		{name: "age: a recovery ignores replicas beyond its gap", dir: recovery, file: "search.go",
			rests: found, test: test{recovery, "TestRecoverBeyondGap"},
			old: "s.MayHaveLost(id) || s.IsBeyondGap(id)", new: "s.MayHaveLost(id)"},
		{name: "age: a recovery ignores records beyond its gap", dir: recovery, file: "archive.go",
			rests: found, test: test{"control/archiver", "TestRecoveryFindsRecordBeyondGap"},
			old: "!isLost(s, id)", new: "!s.MayHaveLost(id)"},
		{name: "age: a replica beyond the gap counts as dropped", dir: state, file: "recover_cluster.go",
			rests: found, test: test{state, "TestReplicaBeyondGapIsKept"},
			old: " || s.IsBeyondGap(id)", new: ""},
		{name: "age: a lost start overrides a new one", dir: "catalog", file: "consumer.go",
			rests: distinct, test: test{"control/recovery", "TestRestartBeyondGap"},
			old: "!st.catalog.Snapshot().MayHaveLostStart(d.Consumer)", new: "true"},
		{name: "age: OIDs do not wrap around", dir: state, file: "ids.go",
			rests: distinct, test: test{state, "TestOIDsWrapAround"},
			old: "uint32(id%OIDPeriod)", new: "uint32(id)"},
		{name: "age: a new stream takes the OID of an old one", dir: state, file: "ids.go",
			rests: distinct, test: test{state, "TestOIDsWrapAround"},
			old: "has(s.bySlot, slot) || ", new: ""},
	}
}
