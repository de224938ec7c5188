package main

import (
	"slices"
	"strings"
)

// A draft is a statement that is being distorted, as a list of tokens without blanks. Its changes keep the brackets
// balanced, and mostly keep the grammar, but ignore the rules for names, types and query levels. So they produce
// statements that a generator of valid SQL never writes.
type draft struct {
	*generator
	tokens []string
}

// span is the half-open range [from, to) of token indexes.
type span struct{ from, to int }

// clauseWords begin the clauses that can be moved.
var clauseWords = []string{"select", "from", "where", "group", "having", "window", "order", "limit", "offset", "fetch",
	"partition", "rows", "range", "groups", "filter", "over", "union", "on", "using"}

// longestDraft limits the number of tokens in a statement after its changes.
const longestDraft = 4000

// distorted returns a statement with one to three changes.
func (g *generator) distorted(sql string) string {
	d := &draft{g, slices.DeleteFunc(tokens(sql), func(t string) bool { return strings.TrimSpace(t) == "" })}
	changes := []func(){d.rename, d.rename, d.nameBrackets, d.moveClause, d.nest, d.nest, d.copyPart}
	for range 1 + g.rng.IntN(3) {
		if len(d.tokens) < longestDraft {
			pick(g, changes)()
		}
	}
	return strings.NewReplacer(" . ", ".", ": :", "::", "$ ", "$").Replace(strings.Join(d.tokens, " "))
}

// at returns token i, or "" if i is outside the statement.
func (d *draft) at(i int) string {
	if i < 0 || i >= len(d.tokens) {
		return ""
	}
	return d.tokens[i]
}

// places returns the indexes of the tokens that match.
func (d *draft) places(matches func(i int) bool) (list []int) {
	for i := range d.tokens {
		if matches(i) {
			list = append(list, i)
		}
	}
	return list
}

// names returns the names that the statement uses for its tables, columns, windows and WITH queries.
func (d *draft) names() (list []string) {
	for i, t := range d.tokens {
		isDefined := d.at(i-1) == "as" || (d.at(i+1) == "as" && d.at(i+2) == "(")
		isQualified := d.at(i-1) == "." || d.at(i+1) == "."
		if isName.MatchString(t) && (isDefined || isQualified) && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}

// rename puts one name in the place of another.
func (d *draft) rename() {
	if names := d.names(); len(names) > 1 {
		d.tokens[pick(d.generator, d.places(func(i int) bool { return slices.Contains(names, d.tokens[i]) }))] = pick(d.generator, names)
	}
}

// nameBrackets replaces the content of a pair of brackets with a name. It prefers brackets that follow AS.
func (d *draft) nameBrackets() {
	names, opening := d.names(), d.places(func(i int) bool { return d.tokens[i] == "(" && d.at(i-1) == "as" })
	if opening == nil || d.chance(25) {
		opening = d.places(func(i int) bool { return d.tokens[i] == "(" })
	}
	if names != nil && opening != nil {
		i := pick(d.generator, opening)
		d.tokens = slices.Replace(d.tokens, i+1, closing(d.tokens, i), pick(d.generator, names))
	}
}

// moveClause moves or copies a clause to the beginning or the end of another one, at any level.
func (d *draft) moveClause() {
	isBorder := func(i int) bool { return d.tokens[i] == ")" || slices.Contains(clauseWords, d.tokens[i]) }
	starts := d.places(func(i int) bool { return i > 0 && slices.Contains(clauseWords, d.tokens[i]) })
	if starts == nil {
		return
	}
	from := pick(d.generator, starts)
	to := from + 1
	for ; to < len(d.tokens) && !isBorder(to); to++ {
		if d.tokens[to] == "(" {
			to = closing(d.tokens, to)
		}
	}
	moved := slices.Clone(d.tokens[from:to])
	if d.chance(60) {
		d.tokens = slices.Delete(d.tokens, from, to)
	}
	borders := d.places(func(i int) bool { return i > 0 && isBorder(i) })
	d.tokens = slices.Insert(d.tokens, pick(d.generator, append(borders, len(d.tokens))), moved...)
}

// parts returns the spans that may be expressions: numbers, strings, columns, brackets, and calls with their clauses.
func (d *draft) parts(within span) (list []span) {
	for i := within.from; i < within.to; i++ {
		switch t := d.tokens[i]; {
		case isNumber.MatchString(t) && d.at(i-1) != "$", t[0] == '\'':
			list = append(list, span{i, i + 1})
		case d.at(i+1) == "." && i+3 <= within.to:
			list = append(list, span{i, i + 3})
		case t == "(" && (d.at(i+1) == "select" || !isName.MatchString(d.at(i-1))):
			list = append(list, span{i, closing(d.tokens, i) + 1})
		case isName.MatchString(t) && d.at(i+1) == "(" && !slices.Contains(clauseWords, t) && t != "as" && t != "values":
			list = append(list, span{i, min(d.endOfCall(i), within.to)})
		}
	}
	return list
}

func (d *draft) endOfCall(name int) int {
	end := closing(d.tokens, name+1) + 1
	for d.at(end) == "filter" || d.at(end) == "over" {
		end++
		if d.at(end) == "(" {
			end = closing(d.tokens, end)
		}
		end++
	}
	return end
}

// nest nests a part of the statement inside itself. Sometimes it does so 40 times, which exposes any work that doubles
// with each level. The part may be the whole statement, as a subquery.
func (d *draft) nest() {
	if d.chance(25) {
		d.tokens = slices.Concat([]string{"select", "("}, d.tokens, []string{")"})
	}
	outer := slices.DeleteFunc(d.parts(span{0, len(d.tokens)}), func(s span) bool { return s.to-s.from <= 3 })
	if len(outer) == 0 {
		return
	}
	whole := pick(d.generator, outer)
	inner := d.parts(span{whole.from + 1, whole.to})
	if inner == nil {
		return
	}
	hole := pick(d.generator, inner)
	before, after := d.tokens[whole.from:hole.from], d.tokens[hole.to:whole.to]
	times := min(pick(d.generator, []int{1, 1, 1, 2, 3, 40}), 1+longestDraft/(len(before)+len(after)))
	d.tokens = slices.Concat(d.tokens[:hole.from], slices.Repeat(before, times), d.tokens[hole.from:hole.to],
		slices.Repeat(after, times), d.tokens[hole.to:])
}

// copyPart puts one part in the place of another, which may be in another clause or at another level.
func (d *draft) copyPart() {
	if parts := d.parts(span{0, len(d.tokens)}); len(parts) > 1 {
		source, target := pick(d.generator, parts), pick(d.generator, parts)
		d.tokens = slices.Concat(d.tokens[:target.from], d.tokens[source.from:source.to], d.tokens[target.to:])
	}
}
