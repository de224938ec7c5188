package main

// outboxMutants break the rules of walle outbox.
func outboxMutants() []mutant {
	const (
		command = "cmd/walle/outbox"
		relay   = command + "/relay"
	)
	model, undurable := test{relay, "^TestExplore_Slow$"}, test{command, "^TestCancelledCommit_Slow$"}
	return []mutant{
		{name: "outbox: a stored batch is dropped", dir: relay, file: "relay.go", rests: "O1", test: model,
			old: "if arrived || len(batch.Rows) == 0 {", new: "if arrived || true {"},
		{name: "outbox: a batch is appended after an unknown commit", dir: relay, file: "relay.go", rests: "O2", test: model,
			old: "if err := store(state, batch); err != nil {", new: "if err := store(state, batch); false {"},
		{name: "outbox: a cancelled commit counts as durable", dir: command, file: "table.go", rests: "O2", test: undurable,
			old: `if err == nil && t.warning != "" {`, new: "if false {"},
		{name: "outbox: entries are known by their ids alone", dir: relay, file: "state.go", rests: "O3", test: model,
			old: "m.Time == other.Time && sameTerm", new: "(sameTerm || true)"},
		{name: "outbox: a state is trusted without a write", dir: relay, file: "relay.go", rests: "O4", test: model,
			old: "if err := r.Table.Save(state, batch); err != nil {", new: "if false {"},
		{name: "outbox: a fenced relay judges its successor's state", dir: relay, file: "relay.go", rests: "O4", test: model,
			old: "return state, batch, r.Stream.Renew()", new: "return state, batch, nil"},
		{name: "outbox: a stray id is forgotten", dir: command, file: "order.go", rests: "rows keep their order",
			test: test{command, "^TestSequenceSetBack_Slow$"}, old: "if recorded != nil || stray != nil {", new: "if false {"},
		{name: "outbox: a consumer's column may be left out", dir: command, file: "match.go", rests: "no job is early or skipped",
			test: test{command, "^TestNeededColumns_Slow$"}, old: `if len(t.omitted) == 0 {`, new: `if true {`},
		{name: "a relay refuses an inet for a column of that type", dir: command, file: "columns.go", rests: "values arrive unchanged",
			test: test{command, "^TestOtherTypes_Slow$"}, old: `slices.Contains(textualKinds, c.element())`, new: `false`},
		{name: "outbox: a renamed id becomes null", dir: command, file: "match.go", rests: "values arrive unchanged",
			test: test{command, "^TestRenamedID_Slow$"}, old: `t.sendsID = sends`, new: ``},
		{name: "outbox: a business table is emptied", dir: command, file: "pairing.go", rests: "deletion needs consent",
			test: test{command, "^TestSerialIDs_Slow$"}, old: `if !t.has`, new: `if true || !t.has`},
		{name: "outbox: a dry run creates the state table", dir: command, file: "runner.go", rests: "a dry run changes nothing",
			test: test{command, "^TestDryRun_Slow$"}, old: `if !r.dryRun {`, new: `if true {`},
		{name: "outbox: the relay never yields a lock", dir: command, file: "table.go", rests: "migrations succeed",
			test: test{command, "^TestMigrations_Slow$"}, old: `t.name, yieldLocks)`, new: `t.name, "")`},
		{name: "outbox: a dump omits the relay's privileges", dir: command, file: "state_table.go", rests: "a restored database works",
			test: test{command, "^TestDumps_Slow$"}, old: `; REVOKE REFERENCES ON %[1]s FROM CURRENT_USER`, new: ``},
	}
}
