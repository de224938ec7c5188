package main

// valueMutants make a query evaluate an expression too often, or too seldom.
func valueMutants() []mutant {
	const rests = "an expression has one value for each row"
	scripts := test{"pgfront/query", "^TestScripts$"}
	return []mutant{
		{name: "the reader of a correlated WITH query runs once", dir: "pgfront/query", file: "analyze_from.go",
			rests: rests, test: scripts, old: "if c.recursive == nil && c.q.correlated {", new: "if false {"},
		{name: "CASE draws its operand for each branch", dir: "pgfront/query", file: "expr_once.go",
			rests: rests, test: scripts, old: "d.known = err == nil", new: "d.known = false"},
		{name: "a volatile WITH query keeps the rows of the first outer row", dir: "pgfront/query", file: "plan_with.go",
			rests: rests, test: scripts, old: "c.volatile && c.varies()", new: "false"},
		{name: "a sort draws its own OFFSET", dir: "pgfront/query", file: "analyze_select.go",
			rests: rests, test: scripts, old: " || isVolatile(offset)", new: ""},
		{name: "an outer join takes a row of nulls for a missing one", dir: "pgfront/query", file: "scope_row.go",
			rests: rests, test: scripts, old: ", witness: e.witness}", new: "}"},
		{name: "ON bounds the unmatched rows of an outer join", dir: "pgfront/query", file: "implied_condition.go",
			rests: rests, test: scripts, old: "unmatched && onSide(c) || ", new: ""},
	}
}
