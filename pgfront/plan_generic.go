package pgfront

import (
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// Drivers such as psycopg2 write parameters into the text of a simple query. The plan cache replaces those literals
// with parameters again, which gives the query's generic form. It then runs the cached plan of that form, with the
// literals as arguments. That needs neither the parser nor the planner. The shortcut reports no errors of its own: a
// query that it cannot serve is parsed and planned as it was written.

// genericQuery is a simple query in the terms of the plan cache.
type genericQuery struct {
	sql.Generic
	types []query.OID // the types of the literals; 0 for a string, whose type the planner infers
	key   planKey
}

// newGenericQuery returns nil if the query has no generic form.
func newGenericQuery(text string) *genericQuery {
	generic, ok := sql.MaybeGeneric(text)
	if !ok {
		return nil
	}
	g := &genericQuery{Generic: generic, types: make([]query.OID, len(generic.Literals))}
	for i, l := range g.Literals {
		if !l.IsString {
			g.types[i] = numberType(l.Text)
		}
	}
	g.key = newPlanKey(g.Text, g.types)
	g.key.generic = true
	return g
}

// numberType is the type that the planner gives to a number.
func numberType(literal string) query.OID {
	switch n, err := strconv.ParseInt(literal, 10, 64); {
	case err != nil:
		return datum.NumericOID
	case n == int64(int32(n)):
		return datum.Int4OID
	}
	return datum.Int8OID
}

// bind returns a portal for the cached plan of g, or nil if that plan cannot be used. g may be nil.
func (c *planCache) bind(g *genericQuery) *portal {
	if g == nil {
		return nil
	}
	kept := c.find(g.key)
	if kept == nil {
		return nil
	}
	s, args := c.conv, make([]query.Value, len(g.Literals))
	tally := memory.Tally{Room: memory.Room{Node: s.Node().Memory(), Account: s.Account()}}
	for i, t := range kept.params() {
		text := g.Literals[i].Text
		if text != "" && strings.Contains(text[1:], `\`) && (t == datum.ByteaOID || datum.ElemType(t) == datum.ByteaOID) {
			return nil // the planner may refuse it: see statement.CheckJSONText
		}
		v, err := s.Codec().ParseArgument(t, text)
		if err != nil || tally.Add(v) != nil {
			return nil
		}
		args[i] = v
	}
	p := &portal{prepared: new(*kept), args: args}
	p.prepared.stmt, p.prepared.normalized = g.AsWritten(kept.stmt), ""
	return p
}

// planSimple is makePlan for a query that bind has not served. g is its generic form, or nil.
func (c *planCache) planSimple(p *prepared, g *genericQuery) error {
	reusable, err := c.plan(p)
	if reusable && g != nil {
		c.learn(g, p.stmt)
	}
	return err
}

// learn plans a generic statement when the statement arrives for the second time, so that a query that is never
// repeated is planned only once.
func (c *planCache) learn(g *genericQuery, written sql.Statement) {
	server := c.conv.Node()
	if c.get(g.key) != nil || !c.recent.repeats(g.key) {
		return
	}
	kept := &prepared{stmt: written}
	if stmt, err := server.Cache().ParseOne(g.Text); err == nil {
		p := &prepared{stmt: stmt, types: g.types}
		if reusable, _ := c.plan(p); reusable && standsForLiterals(p) {
			kept = p
		}
	}
	c.keep(g.key, kept)
}

// standsForLiterals reports whether a plan with parameters behaves the same, and is as fast, as a plan with literals
// in their place.
func standsForLiterals(p *prepared) bool {
	if selected, ok := p.plan.(*statement.Select); ok && selected.Prepared.CastsParams() {
		return false
	}
	return !slices.ContainsFunc(p.params(), func(t query.OID) bool { return !slices.Contains(literalTypes, t) })
}

// literalTypes are the types for which a text means the same as a literal and as a parameter. For example, interval
// is missing because its literals depend on the column's type modifier, and regclass because its literals depend on
// the plan's catalog.
var literalTypes = []query.OID{
	datum.BoolOID, datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.Float4OID, datum.Float8OID, datum.NumericOID,
	datum.TextOID, datum.VarcharOID, datum.BPCharOID, datum.ByteaOID, datum.UUIDOID, datum.JSONOID, datum.JSONBOID,
	datum.DateOID, datum.TimestampOID, datum.TimestamptzOID,
}

// recentKeys are the hashes of the last texts that have missed the cache.
type recentKeys struct {
	hashes [maxKeptPlans]uint32
	next   int
}

// repeats records a key, and reports whether the key had been recorded before.
func (r *recentKeys) repeats(key planKey) bool {
	hash := uint32(xxhash.Sum64String(key.text))
	if slices.Contains(r.hashes[:], hash) {
		return true
	}
	r.hashes[r.next], r.next = hash, (r.next+1)%len(r.hashes)
	return false
}
