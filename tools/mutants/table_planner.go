package main

// plannerMutants make a step of the query planner change an answer, or add an error.
func plannerMutants() []mutant {
	const dir, rests = "pgfront/query", "the planner's steps only save time"
	return []mutant{
		{name: "a hint fails for a row that the statement drops", dir: dir, file: "expr_attempt.go", rests: rests,
			test: test{dir, "^TestSimplify$"}, old: "datum.Bool(true), f.run.Ctx.Err()", new: "datum.Bool(true), err"},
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
		{name: "a join narrows the side whose rows it must all return", dir: dir, file: "join_seek.go", rests: rests,
			test: test{dir, "^TestWhereToRead$"}, old: " && !side.other.all", new: ""},
		{name: "a join thins the side whose rows it must all return", dir: dir, file: "join_link.go", rests: rests,
			test: test{dir, "^TestWhereToRead$"}, old: " && !side.all", new: ""},
		{name: "a subquery's result is remembered for other rows", dir: dir, file: "subquery_memo.go", rests: rests,
			test: test{dir, "^TestJoinPlanning$"}, old: "m.key[:0], m.reads)", new: "m.key[:0], nil)"},
	}
}
