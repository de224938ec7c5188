package main

// valueMutants make a query evaluate an expression too often or too seldom, or keep a value whose memory will be
// reused.
func valueMutants() []mutant {
	const rests = "an expression has one value for each row"
	scripts := test{"query", "^TestScripts$"}
	slots := test{"query", "^TestSlotCalls$"}
	const kept = "a row keeps its own values"
	clones, memos := test{"query/datum", "^TestClone"}, test{"query/builtins", "^TestMemo"}
	return []mutant{
		{name: "the clone of a numeric shares the decimal that COPY reuses", dir: "query/datum", file: "value.go",
			rests: kept, test: clones, old: "return Numeric(new(apd.Decimal).Set(v.Numeric()))", new: "return v"},
		{name: "the clone of a document shares its numbers", dir: "query/datum", file: "json.go",
			rests: kept, test: clones, old: "if j.Number != nil {", new: "if false {"},
		{name: "a memo keeps the borrowed text of a pattern", dir: "query/builtins", file: "memo.go",
			rests: kept, test: memos, old: "strings.Clone(text)", new: "text"},
		{name: "a memo keeps the borrowed flags of a pattern", dir: "query/builtins", file: "memo.go",
			rests: kept, test: memos, old: "strings.Clone(flags)", new: "flags"},
		{name: "the reader of a correlated WITH query runs once", dir: "query", file: "analyze_from.go",
			rests: rests, test: scripts, old: "if c.recursive == nil && c.q.correlated {", new: "if false {"},
		{name: "a slot consumes entries despite a false condition", dir: "query", file: "effects.go",
			rests: rests, test: slots, old: "return checkedFirst(filter, conjuncts(n.cond))", new: "return filter"},
		{name: "a slot consumes entries for an empty join", dir: "query", file: "join.go",
			rests: rests, test: slots, old: "if n.gate != noGate {", new: "if false {"},
		{name: "a statement starts again after it has consumed entries", dir: "pgfront/statement", file: "overtaken.go",
			rests: rests, test: test{"pgfront", "^TestOvertakenSlotCall$"},
			old: " || s.SlotChanges() > changed", new: " || changed < 0"},
		{name: "a slot consumes entries for each outer row", dir: "query", file: "plan_function.go",
			rests: rests, test: slots, old: "if !n.shared {", new: "if true {"},
		{name: "CASE draws its operand for each branch", dir: "query", file: "expr_once.go",
			rests: rests, test: scripts, old: "d.known = err == nil", new: "d.known = false"},
		{name: "a volatile WITH query keeps the rows of the first outer row", dir: "query", file: "plan_with.go",
			rests: rests, test: scripts, old: "c.volatile && c.varies()", new: "false"},
		{name: "a sort draws its own OFFSET", dir: "query", file: "analyze_select.go",
			rests: rests, test: scripts, old: " || isVolatile(offset)", new: ""},
		{name: "an outer join takes a row of nulls for a missing one", dir: "query", file: "scope_row.go",
			rests: rests, test: scripts, old: ", witness: e.witness}", new: "}"},
		{name: "ON bounds the unmatched rows of an outer join", dir: "query", file: "implied_condition.go",
			rests: rests, test: scripts, old: "unmatched && onSide(c) || ", new: ""},
	}
}
