package main

import "github.com/walle-log/walle/query/datum"

// clauses returns a query with one of the clauses that the other forms leave out.
func (g *generator) clauses() *node {
	src := g.source("v")
	id := src.columns[0].name
	e := func(t datum.OID, depth int) *node { return g.expr(t, depth) }
	return g.over(src.columns, func() *node {
		t := pick(g, allTypes)
		switch g.rng.IntN(9) {
		case 0:
			order := pick(g, []string{"", " desc", " nulls first", " desc nulls last"})
			return queryNode("DISTINCT ON", "select distinct on (1) ", e(t, 1), ", "+id+" from ", src.from, g.where(), " order by 1"+order+", 2")
		case 1:
			return queryNode("row", "select "+pick(g, []string{"row_to_json(v)", "to_jsonb(v)", "v", "v is null", "v.*::text", "row(v.*) = row(v.*)", "num_nulls(v.*)"})+", ", e(t, 1),
				" from ", src.from, g.where())
		case 2:
			return queryNode("ARRAY subquery", "select "+id+", array(select ", e(pick(g, elementTypes), 1), " from ", src.from, " order by "+id+pick(g, []string{"", " desc"})+") from ", src.from)
		case 3:
			window := &node{parts: []any{" window w as (partition by ", e(pick(g, allTypes), 0), " order by " + id + pick(g, []string{"", " desc"}) + ")"}}
			return queryNode("WINDOW", "select "+id+", ", g.windowCall(id), " over w, ", g.windowCall(id), pick(g, []string{" over w", " over (w rows 1 preceding)", " over (w groups current row)"}),
				" from ", src.from, g.where(), window)
		case 4:
			offset := pick(g, []string{"1", "0", "2.5", "1 + 1", "null", "-1"})
			frame := pick(g, []string{"between " + offset + " preceding and current row", "between current row and " + offset + " following", offset + " preceding"})
			return queryNode("RANGE", "select "+id+", ", g.aggregate(id, true), " over (order by "+id+pick(g, []string{"", " desc"})+" range "+frame+") from ", src.from, g.where())
		case 5:
			return queryNode("LATERAL", "select "+id+", f.* from ", src.from, pick(g, []string{" cross join lateral ", " left join lateral ", ", lateral "}),
				"(select ", e(t, 1), " as x, count(*) from generate_series(1, 3) n where n <= "+id+") f", g.lateralOn())
		case 6:
			sets := pick(g, []string{"distinct rollup (1, 2), rollup (1)", "rollup ((1, 2))", "cube (1), 2", "grouping sets (rollup (1), cube (2))", "()"})
			if sets == "()" {
				return queryNode("GROUP BY", "select ", g.aggregate(id, false), " from ", src.from, g.where(), " group by ()")
			}
			return queryNode("GROUP BY", "select "+id+" % 2, ", e(t, 0), ", ", g.aggregate(id, false), " from ", src.from, g.where(), " group by "+sets)
		case 7:
			return queryNode("ORDER BY", "select "+id+", ", e(t, 1), " from ", src.from, g.where(), " order by ", e(t, 0), pick(g, []string{"", " desc", " nulls first", " desc nulls last"}), ", "+id,
				pick(g, []string{"", " limit 2", " offset 1", " fetch first 2 rows with ties"}))
		}
		return queryNode("set in the list", "select "+id+", "+pick(g, []string{"generate_series(1, 2)", "generate_series(1, " + id + ")", "unnest(array[2, null])"})+" as g, ",
			g.aggregate(id, false), " from ", src.from, g.where(), " group by "+id+pick(g, []string{"", ", g", ", rollup (g)"}))
	})
}

// lateralOn returns " on true" or nothing, at random. A LEFT JOIN needs that clause. After the other joins, both WALLE
// and PostgreSQL must reject it.
func (g *generator) lateralOn() *node { return text(pick(g, []string{"", " on true"})) }

// using returns a join with USING.
func (g *generator) using() *node {
	left, right := g.source("l"), g.source("r")
	how := pick(g, []string{" join ", " left join ", " right join ", " full join "})
	return queryNode("USING", "select "+pick(g, []string{"*", "id", "x.*", "l.id, r.id", "count(l), count(r)", "row_to_json(l), row_to_json(r)"})+" from ", left.from, how, right.from,
		pick(g, []string{" using (id) as x", " using (id)"}))
}

// series calls a function in FROM that makes a series of some type, or several functions at once.
func (g *generator) series() *node {
	n := func(t datum.OID) *node { return g.expr(t, 0) }
	moment := pick(g, []string{"timestamp", "timestamptz"})
	step := pick(g, []string{"'1 day'", "'36 hours'", "'1 month'", "'-1 day'", "'0'", "'1 year -1 day'"})
	switch g.rng.IntN(6) {
	case 0:
		return queryNode("set generate_series", "select * from generate_series("+moment+" '2024-01-30 01:30', '2024-04-02', "+step+") g")
	case 1:
		return queryNode("set generate_series", "select * from generate_series("+pick(g, []string{"1.5, 4.2", "4, 1.5, -1.1", "0.00, 1, 0.3", "1, 2, 0.0", "1, 'NaN'"})+") g")
	case 2:
		return queryNode("set unnest", "select * from unnest(", n(arrayOf(datum.Int4OID)), ", ", n(arrayOf(datum.TextOID)), ") "+pick(g, []string{"", "with ordinality "})+"f")
	case 3:
		return queryNode("set rows from", "select * from rows from (generate_series(1, 2), unnest(", n(arrayOf(pick(g, elementTypes))), ")) "+pick(g, []string{"", "with ordinality "})+"f(a, b)")
	case 4:
		flags := pick(g, []string{"'g'", "'gi'", "'gn'", "''", "'gx'", "'gs'"})
		return queryNode("set regexp_matches", "select regexp_matches(", n(datum.TextOID), ", "+pick(g, regexPatterns)+", "+flags+")")
	}
	elem := pick(g, elementTypes)
	return queryNode("slice", "select (", n(arrayOf(elem)), ")["+pick(g, []string{"1:2", ":1", "2:", "0:5", ":", "3:1"})+"]")
}
