package main

// plannerMutants make a step of the query planner change an answer, add an error, or read too much.
func plannerMutants() []mutant {
	const dir, rests = "query", "the planner's steps only save time"
	const anyOrder = "another order of tables at most doubles the entries read"
	orders := test{"pgfront", "^TestJoinOrder$"}
	return []mutant{
		{name: "a hint fails for a row that the statement drops", dir: dir, file: "expr_attempt.go", rests: rests,
			test: test{dir, "^TestSimplify$"}, old: "datum.Bool(true), f.run.Ctx.Err()", new: "datum.Bool(true), err"},
		{name: "an index brings other keys to a cast", dir: "keys", file: "scanner.go", rests: rests,
			test: test{"pgfront", "^TestKeysPrecedeCasts$"}, old: " && r.Keys == nil", new: ""},
		{name: "an outer join brings other keys to a cast", dir: dir, file: "scan_trace.go", rests: rests,
			test: test{"pgfront", "^TestKeysPrecedeCasts$"}, old: "*textCast, ", new: ""},
		{name: "a hint splits a group of equal numbers", dir: dir, file: "simplify_hint.go", rests: rests,
			test: test{dir, "^TestSimplify$"}, old: "return isExact(c.t)", new: "return c != nil"},
		{name: "a column that only a subquery reads is dropped", dir: dir, file: "simplify_columns.go", rests: rests,
			test: test{dir, "^TestSimplify$"}, old: "range q.outerReads", new: "range q.outerReads[:0]"},
		{name: "narrowing hides that a bound asks for trimmed entries", dir: dir, file: "scan_narrow.go", rests: rests,
			test: test{dir, "^TestWhereToRead$"}, old: "(err != nil || spec.Entries.From < kept.Min)", new: "err != nil"},
		{name: "every day has 24 hours", dir: dir, file: "where_time.go", rests: rests,
			test: test{dir, "^TestTimesOfClocks$"}, old: "span.To = last + shift", new: "span.To = last"},
		{name: "a cast goes ahead of the join that guards it", dir: dir, file: "join_order.go", rests: rests,
			test: test{dir, "^TestJoinPlanning$"}, old: "[]bool{inOrder, true}", new: "[]bool{false, true}"},
		{name: "a join narrows or thins the side whose rows it must all return", dir: dir, file: "join_seek.go", rests: rests,
			test: test{dir, "^TestWhereToRead$"}, old: " && !side.other.all", new: ""},
		{name: "a join waits for the look-up that guards a cast", dir: dir, file: "join_seek.go", rests: anyOrder,
			test: orders, old: "cost(l.short.mayTry())", new: "cost(false)"},
		{name: "a join's guard leaves the rows of a trial to a cast", dir: dir, file: "join_seek.go", rests: rests,
			test: orders, old: "range l.conds {", new: "range l.conds[:0] {"},
		{name: "a look-up in an index guards no cast", dir: dir, file: "join_guard.go", rests: rests,
			test: test{"pgfront", "^TestLookupsPrecedeCasts$"}, old: "first < 0 &&", new: "first < -1 &&"},
		{name: "a join thins by equalities alone", dir: dir, file: "join_thin.go", rests: anyOrder,
			test: orders, old: "args: split.rest", new: "args: nil"},
		{name: "a subquery's result is remembered for other rows", dir: dir, file: "subquery_memo.go", rests: rests,
			test: test{dir, "^TestJoinPlanning$"}, old: "m.key[:0], m.reads)", new: "m.key[:0], nil)"},
	}
}
