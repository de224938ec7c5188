package sql

import (
	"strconv"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"
)

// PostgreSQL's parser takes 6 µs for each row of VALUES, including the conversion of its tree from C to Go. So in a
// long list of plain rows that parser gets only the first row, with blanks in place of the other rows. This file parses
// the other rows and adds them to the tree. All locations stay the same.

// manyTokens is the smallest number of tokens at which a statement is searched for plain rows.
const manyTokens = 1000

// plainRows are rows of VALUES that consist of numbers, strings, parameters and nulls.
type plainRows struct {
	at       int32 // location of the first value of the first row
	from, to int32 // the byte range of the text that holds the remaining rows
	others   []*pg_query.Node
}

// parseRows is parseTree for a text with plain rows. ok is false if there are none, or the text is not valid.
func (p piece) parseRows(text string) (node *pg_query.Node, ok bool) {
	rows := p.plainRows()
	if rows.others == nil {
		return nil, false
	}
	node, err := p.parseTree(text[:rows.from] + strings.Repeat(" ", int(rows.to-rows.from)) + text[rows.to:])
	if err != nil {
		return nil, false
	}
	return node, rows.addTo(node)
}

// addTo finds the tree's list that begins with the first row, and appends the remaining rows to that list.
func (r *plainRows) addTo(tree *pg_query.Node) (found bool) {
	for s := range nodesOf[*pg_query.SelectStmt](tree) {
		if len(s.ValuesLists) > 0 && locationOf(s.ValuesLists[0].GetList().Items[0]) == r.at {
			s.ValuesLists = append(append(s.ValuesLists[:1:1], r.others...), s.ValuesLists[1:]...)
			return true
		}
	}
	return false
}

// plainRows finds the first list of VALUES that begins with several plain rows.
func (p piece) plainRows() plainRows {
	for i := range p.tokens {
		if !p.isWord(p.tokens[i], "values") {
			continue
		}
		first, next := p.plainRow(i + 1)
		if first == nil {
			continue
		}
		r := plainRows{at: locationOf(first.GetList().Items[0]), from: p.tokens[next-1].end - p.base}
		for p.at(next, ',') {
			row, behind := p.plainRow(next + 1)
			if row == nil {
				break
			}
			r.others, next = append(r.others, row), behind
		}
		if r.others != nil {
			r.to = p.tokens[next-1].end - p.base
			return r
		}
	}
	return plainRows{}
}

// plainRow reads a row at token i. The result next is the index of the token after the row, or 0 if the row is not
// plain.
func (p piece) plainRow(i int) (row *pg_query.Node, next int) {
	var values []*pg_query.Node
	for before := byte('('); p.at(i, before); before = ',' {
		v, behind := p.plainValue(i + 1)
		if v == nil {
			return nil, 0
		}
		values, i = append(values, v), behind
	}
	if values == nil || !p.at(i, ')') {
		return nil, 0
	}
	return pg_query.MakeListNode(values), i + 1
}

// plainValue reads a value at token i as PostgreSQL's parser does.
func (p piece) plainValue(i int) (v *pg_query.Node, next int) {
	if i >= len(p.tokens) {
		return nil, 0
	}
	t := p.tokens[i]
	text, at := p.text(t), t.start-p.base
	switch {
	case text == "-" && i+1 < len(p.tokens) && p.tokens[i+1].kind == tokenNumber:
		return plainNumber("-", p.text(p.tokens[i+1]), at), i + 2
	case t.kind == tokenNumber:
		return plainNumber("", text, at), i + 1
	case t.kind == tokenString:
		return plainString(text, at), i + 1
	case t.kind == tokenParam:
		if n, err := strconv.ParseInt(text[1:], 10, 32); err == nil {
			return pg_query.MakeParamRefNode(int32(n), at), i + 1
		}
	case p.isWord(t, "null"):
		return constant(&pg_query.A_Const{Isnull: true, Location: at}), i + 1
	}
	return nil, 0
}

func constant(c *pg_query.A_Const) *pg_query.Node {
	return &pg_query.Node{Node: &pg_query.Node_AConst{AConst: c}}
}

// plainNumber returns the node for a number in decimal digits. A number that does not fit int4 stays as it was written.
func plainNumber(sign, digits string, at int32) *pg_query.Node {
	if n, err := strconv.ParseInt(digits, 10, 32); err == nil {
		if sign != "" {
			n = -n
		}
		return pg_query.MakeAConstIntNode(n, at)
	}
	if !isDecimal(digits) {
		return nil
	}
	return constant(&pg_query.A_Const{Val: &pg_query.A_Const_Fval{Fval: &pg_query.Float{Fval: sign + digits}}, Location: at})
}

func isDecimal(number string) bool { return strings.Trim(number, "0123456789.") == "" }

func plainString(text string, at int32) *pg_query.Node {
	if content, ok := maybePlainText(text); ok {
		return pg_query.MakeAConstStrNode(content, at)
	}
	return nil
}

// maybePlainText returns the content of a simple quoted string, with doubled quotes undone. ok is false for any other
// kind of string, including one that continues on the next line.
func maybePlainText(text string) (content string, ok bool) {
	inner := text[1 : len(text)-1]
	if text[0] != '\'' || strings.Count(inner, "'") != 2*strings.Count(inner, "''") {
		return "", false
	}
	return strings.ReplaceAll(inner, "''", "'"), true
}
