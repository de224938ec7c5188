package query

import (
	"slices"
	"strconv"

	"github.com/walle-log/walle/query/datum"
)

// This file gives a volatile expression of a SELECT one value for each row, however many steps of the plan use it.

// repeatedTarget is a volatile item of a select list that is identical to an earlier item. It has its own value, so
// its String must differ too: in SELECT random(), random() ORDER BY 2, the sort key is not the first column. See also
// separateConstants.
type repeatedTarget struct {
	expr
	position int
}

func (t *repeatedTarget) String() string      { return t.expr.String() + " #" + strconv.Itoa(t.position) }
func (t *repeatedTarget) inputs() []expr      { return []expr{t.expr} }
func (t *repeatedTarget) with(in []expr) expr { return &repeatedTarget{in[0], t.position} }

func asWritten(e expr) expr {
	if t, ok := e.(*repeatedTarget); ok {
		return t.expr
	}
	return e
}

func (b *selectBuilder) separateTargets() error {
	var earlier exprIndex
	drawn := func(e expr) bool { c, ok := e.(*computed); return ok && c.volatile }
	for i, t := range b.targets {
		switch {
		case !isVolatile(t.e) && !contains(t.e, drawn):
		case earlier.find(t.e) >= 0:
			b.targets[i].e = &repeatedTarget{t.e, i + 1}
		default:
			earlier.add(t.e, i)
		}
	}
	return nil
}

// appendColumn adds a step that computes e into a new last column, and returns that column.
func (b *selectBuilder) appendColumn(e expr) expr {
	b.a.work.build(b.s.width)
	exprs := make([]expr, b.s.width, b.s.width+1)
	for i := range exprs {
		exprs[i] = &column{index: i, t: datum.UnknownOID, typmod: -1}
	}
	b.plan = &projectNode{input: b.plan, exprs: append(exprs, e)}
	b.s.width++
	return &computed{slot: new(len(exprs)), t: e.typ(), text: e.String(), shape: recordShape(e)}
}

// drawKeys evaluates each volatile key once, into a new column. The key then reads that column, and so does each item
// of the select list, ORDER BY and DISTINCT ON that is written in the same way.
func (b *selectBuilder) drawKeys(keys []*expr) {
	for _, key := range keys {
		if !isVolatile(*key) {
			continue
		}
		users := slices.Concat(keys, placesOf(b.on, b.order))
		for i := range b.targets {
			users = append(users, &b.targets[i].e)
		}
		replaceAlike(users, *key, b.appendColumn(*key))
	}
}

// drawArguments evaluates the volatile inputs of an aggregate once, into new columns. The aggregate would otherwise
// evaluate them again for its ORDER BY, or for each grouping set.
func (b *selectBuilder) drawArguments(c *aggCall) {
	if c.order == nil && len(b.sets) < 2 {
		return
	}
	if isVolatile(c.filter) {
		c.filter = b.appendColumn(c.filter)
	}
	keys := placesOf(nil, c.order)
	for _, place := range placesOf(c.args, c.order) {
		e := *place
		if !isVolatile(e) {
			continue
		}
		value := e
		if c.filter != nil {
			value = &caseExpr{conds: []expr{c.filter}, results: []expr{e}, fallback: newConstant(Value{}, e.typ()), t: e.typ()}
		}
		*place = b.appendColumn(value)
		replaceAlike(keys, e, *place)
	}
}

// sortBeforeEffects moves the sort before the select list if that list is volatile. As in PostgreSQL, its functions
// are then called in the order of the result, and not for the rows beyond LIMIT. That matters for a function such as
// pg_terminate_backend. sortBeforeEffects reports whether it has added ORDER BY and DISTINCT ON to the plan.
func (b *selectBuilder) sortBeforeEffects(distinct bool) bool {
	if len(b.order) == 0 || (distinct && b.on == nil) || !slices.ContainsFunc(b.targets, func(t target) bool { return isVolatile(t.e) }) {
		return false
	}
	b.drawKeys(placesOf(b.on, b.order))
	if b.on == nil {
		b.plan = &sortNode{input: b.plan, keys: b.order, limit: sortLimit(b.stmt, b.limit, b.offset)}
	} else {
		b.plan = &distinctNode{input: &sortNode{input: b.plan, keys: alsoBy(b.order, b.on)}, on: b.on, sorted: true}
	}
	return true
}

func placesOf(list []expr, keys []sortKey) (places []*expr) {
	for i := range list {
		places = append(places, &list[i])
	}
	for i := range keys {
		places = append(places, &keys[i].e)
	}
	return places
}

func replaceAlike(places []*expr, old, with expr) {
	text := old.String()
	for _, place := range places {
		if isVolatile(*place) && (*place).String() == text {
			*place = with
		}
	}
}
