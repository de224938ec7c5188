package main

// tableColumnMutants confuse the columns of a table: their numbers, their names, and the time at which their values are
// computed.
func tableColumnMutants() []mutant {
	const same, meant = "every client gets PostgreSQL's rows", "a value goes into the column that its client means"
	scripts := test{"pgfront", "^TestTableScripts$"}
	return []mutant{
		{name: "table columns: a reader is judged by an attnum", dir: "pgfront/session", file: "consumer_delivery.go", rests: "an ACK skips no entry",
			test: scripts, old: "f.Number ==", new: "f.Attnum =="},
		{name: "table columns: DISTINCT compares the ids", dir: "query", file: "exposed.go", rests: same,
			test: scripts, old: "mergesGroups || syntax.IsDistinct(stmt)", new: "mergesGroups"},
		{name: "table columns: a hidden one captures a name", dir: "query", file: "scope_hidden.go", rests: same,
			test: scripts, old: "case !covers:", new: "case true:"},
		{name: "table columns: a publisher gives the other version", dir: "pgfront/statement/insert", file: "published.go", rests: meant,
			test: scripts, old: "if isReceipt &&", new: "if false && isReceipt &&"},
		{name: "table columns: currval() precedes the draw", dir: "pgfront/session", file: "counters_pending.go", rests: same,
			test: scripts, old: "table != 0 && table != d.table", new: "table != 0"},
		{name: "table columns: a lagging node keeps its row type", dir: "pgfront/statement/insert", file: "plan.go", rests: meant,
			test: test{"pgfront", "^TestLaggingNodeFindsRowType$"}, old: "if r.HasRowType() {", new: "if false {"},
		{name: "table columns: a check loses parentheses", dir: "pgfront/sql", file: "print.go", rests: "a check is stored as it is meant",
			test: test{"pgfront/sql", "^TestPrintedStructure$"}, old: "structureOf(plain) == meant", new: "true"},
	}
}
