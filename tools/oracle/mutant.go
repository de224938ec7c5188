package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/slt"
)

// A corpus holds the queries of test scripts, split into tokens. Exchanging tokens between them produces queries that
// the generator's grammar cannot produce.
type corpus struct {
	queries []corpusQuery
	strings []string
	calls   []string // the names that precede an opening bracket
	groups  []string // the contents of brackets
}

type corpusQuery struct {
	file   string
	tokens []string
}

var (
	token = regexp.MustCompile(`(?is)^(?:\s+|--[^\n]*|/\*.*?\*/|e'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|"[^"]*"|[0-9][0-9.]*(?:e[-+]?[0-9]+)?|\w+|[-+*/<>=~!@#%^&|?]+|.)`)
	// unsteady matches queries whose answer depends on more than their text.
	unsteady   = regexp.MustCompile(`(?i)\$\{|\$\d|\b(now|random|current_|clock_|local|pg_|walle|version|inet|session|txid|information_schema|today|yesterday|tomorrow|setseed|statement_)`)
	isNumber   = regexp.MustCompile(`^[0-9]`)
	isOperator = regexp.MustCompile(`^[-+*/<>=~!@#%^&|?]+$`)
	isName     = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)
)

var (
	edgeNumbers = []string{"0", "1", "2", "3", "-1", "10", "1.5", "0.0", "2147483647", "2147483648", "-2147483649", "9223372036854775807", "9223372036854775808", "1e300", "null"}
	operators   = []string{"+", "-", "*", "/", "%", "||", "=", "<", ">", "<=", ">=", "<>", "~", "~*", "@>", "<@", "&&", "->", "->>", "#>", "?", "^", "&", "|", "#"}
)

func loadCorpus(glob string) (*corpus, error) {
	files, err := filepath.Glob(glob)
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("no scripts match %q (%v)", glob, err)
	}
	c := &corpus{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		script, err := slt.Parse(file, string(text))
		if err != nil {
			return nil, err
		}
		for _, r := range script.Records {
			if run, ok := r.Step.(slt.Run); ok && isQuery(run.SQL) && !unsteady.MatchString(run.SQL) {
				c.add(filepath.Base(file), run.SQL)
			}
		}
	}
	for _, list := range []*[]string{&c.strings, &c.calls, &c.groups} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	return c, nil
}

func tokens(sql string) []string {
	var list []string
	for sql != "" {
		t := token.FindString(sql)
		list, sql = append(list, t), sql[len(t):]
	}
	return list
}

func (c *corpus) add(file, sql string) {
	list := tokens(sql)
	c.queries = append(c.queries, corpusQuery{file, list})
	for i, t := range list {
		switch {
		case t[0] == '\'':
			c.strings = append(c.strings, t)
		case isName.MatchString(t) && i+1 < len(list) && list[i+1] == "(":
			c.calls = append(c.calls, t)
		case t == "(":
			if end := closing(list, i); end > i+1 {
				c.groups = append(c.groups, strings.Join(list[i:end+1], ""))
			}
		}
	}
}

// closing is the index of the bracket that closes the one at i.
func closing(list []string, i int) int {
	depth := 0
	for k := i; k < len(list); k++ {
		switch list[k] {
		case "(":
			depth++
		case ")":
			depth--
			if depth == 0 {
				return k
			}
		}
	}
	return len(list) - 1
}

// mutant returns a query of the corpus with some of its tokens exchanged.
func (g *generator) mutant(c *corpus) *node {
	q := pick(g, c.queries)
	list := slices.Clone(q.tokens)
	for range 1 + g.rng.IntN(3) {
		for range 20 { // try until a token can be exchanged
			if g.exchange(c, list) {
				break
			}
		}
	}
	return &node{parts: []any{strings.Join(list, "")}, query: true, label: "mutant of " + q.file}
}

func (g *generator) exchange(c *corpus, list []string) bool {
	i := g.rng.IntN(len(list))
	t := list[i]
	switch {
	case t == "":
		return false
	case t[0] == '\'':
		list[i] = pick(g, c.strings)
	case isNumber.MatchString(t):
		list[i] = pick(g, edgeNumbers)
	case isOperator.MatchString(t) && t != "*":
		list[i] = " " + pick(g, operators) + " "
	case isName.MatchString(t) && i+1 < len(list) && list[i+1] == "(":
		list[i] = pick(g, c.calls)
	case t == "(" && g.chance(50):
		end := closing(list, i)
		list[i] = pick(g, c.groups)
		clear(list[i+1 : end+1])
	default:
		return false
	}
	return true
}
