package query

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// joinChain is a sequence of inner joins, each of which adds one relation. They run in the order in which they are
// written, unless that would join a relation which no condition connects with the earlier ones. Then the first connected
// relation goes ahead.
type joinChain struct {
	relations []chainRelation
	conds     []chainCond
	width     int
}

type chainRelation struct {
	plan      planNode
	at, width int // its columns in the row as it is written
}

type chainCond struct {
	expr
	needs relationSet // must be joined before it is evaluated
}

// relationSet has a bit for each relation of a chain.
type relationSet uint64

const maxChain = 64

// maybeConnectedFirst returns a plan with the rows of n, in the same columns. ok is false if the order stays.
func maybeConnectedFirst(n *joinNode, hints []hint) (_ planNode, ok bool) {
	var c joinChain
	c.collect(n, n.leftWidth+n.rightWidth, 0, maxChain)
	if len(c.relations) < 3 {
		return nil, false
	}
	var more []expr // with equalities that connect relations too
	for _, h := range hints {
		more = append(more, h.cond)
	}
	for _, cond := range c.conds {
		more = append(more, cond.expr)
	}
	for _, e := range slices.Concat(more[:len(hints)], commonEqualities(more)) {
		if needs := c.readBy(e); isEquality(e) && !mayFail(e) && bits.OnesCount64(uint64(needs)) > 1 {
			c.conds = append(c.conds, chainCond{expr: e, needs: needs})
		}
	}
	order := c.order()
	if slices.IsSorted(order) || c.guardsErrors() || readsVersions(n) {
		return nil, false
	}
	return c.plan(order), true
}

// collect adds at most room relations of p, which lies within some frames that the new joins will not have.
func (c *joinChain) collect(p planNode, width, frames, room int) {
	switch n := p.(type) {
	case *frameNode:
		c.collect(n.input, width, frames+1, room)
		return
	case *joinNode:
		if n.kind == innerJoin && !n.lateral && !follows(n) && room > 1 {
			c.collect(n.left, n.leftWidth, frames, room-1)
			c.collect(n.right, n.rightWidth, frames, 1)
			for _, cond := range n.conds {
				c.conds = append(c.conds, chainCond{deepen(cond, -frames), c.readBy(cond)})
			}
			return
		}
	}
	for range frames {
		p = &frameNode{input: p}
	}
	c.relations = append(c.relations, chainRelation{plan: p, at: c.width, width: width})
	c.width += width
}

// guardsErrors reports whether the written order may keep rows from an expression that would fail for them: from a
// condition by an earlier join, or from a relation's own filter or columns by a look-up.
func (c *joinChain) guardsErrors() bool {
	joined := columnSet{}
	for _, cond := range c.conds {
		if mayRejectRow(cond.expr) {
			return true
		}
		joined = joined.with(cond.expr)
	}
	return slices.ContainsFunc(c.relations, func(r chainRelation) bool {
		if scan, ok := r.plan.(*scanNode); ok && scan.rel.Desc().EntryID >= 0 {
			if d := scan.rel.Desc(); !joined.has(r.at+d.EntryID) && (d.Key == nil || !joined.has(r.at+d.Key.Column)) {
				return false
			}
		}
		return rejectsRows(r.plan)
	})
}

// readsVersions reports whether a plan reads the versions of a stream's keys. A look-up by the written order checks
// that their histories are whole, and one by another order would lose that hazard.
func readsVersions(p planNode) bool {
	if scan, ok := p.(*scanNode); ok {
		key := scan.rel.Desc().Key
		return key != nil && !key.Unique && key.Version > 0 && scan.used[key.Version]
	}
	return slices.ContainsFunc(p.children(), readsVersions)
}

// rejectsRows is mayRejectRow for the steps that a join's look-up passes.
func rejectsRows(p planNode) bool {
	var exprs []expr
	switch n := p.(type) {
	case *scanNode:
		exprs = n.filter
	case *filterNode:
		exprs = []expr{n.cond}
	case *projectNode:
		exprs = n.exprs
	case *joinNode:
		exprs = n.conds
	case *cteNode:
		if *n.cte.uses > 1 { // its rows are shared, unless they vary
			return n.cte.varies()
		}
	case *frameNode, *oneTimeFilterNode, *dropColumnsNode:
	default:
		return false
	}
	return slices.ContainsFunc(exprs, mayRejectRow) || slices.ContainsFunc(p.children(), rejectsRows)
}

func (c *joinChain) readBy(e expr) (set relationSet) {
	walk(e, func(e expr) bool {
		if read, ok := e.(*column); ok {
			set |= 1 << slices.IndexFunc(c.relations, func(r chainRelation) bool { return read.index < r.at+r.width })
		}
		return true
	})
	return set
}

// order prefers a relation that an equality connects, since that join is hashed.
func (c *joinChain) order() (order []int) {
	var joined relationSet
	for range c.relations {
		var hashed, connected relationSet
		for _, link := range c.conds {
			if missing := link.needs &^ joined; missing != link.needs && bits.OnesCount64(uint64(missing)) == 1 {
				connected |= missing
				if isEquality(link.expr) {
					hashed |= missing
				}
			}
		}
		next := bits.TrailingZeros64(uint64(cmp.Or(hashed, connected, ^joined)))
		order, joined = append(order, next), joined|1<<next
	}
	return order
}

func (c *joinChain) plan(order []int) planNode {
	var p planNode
	var joined relationSet
	columns, width := make([]expr, c.width), 0 // for each written column, where it is now
	for _, i := range order {
		r := c.relations[i]
		for k := range r.width {
			columns[r.at+k] = &column{index: width + k, t: datum.UnknownOID, typmod: -1}
		}
		joined |= 1 << i
		if p == nil {
			p = r.plan
		} else {
			join := &joinNode{kind: innerJoin, left: p, right: r.plan, leftWidth: width, rightWidth: r.width, ordered: true}
			c.attachConds(join, joined, columns)
			p = join
		}
		width += r.width
	}
	return &projectNode{input: p, exprs: columns}
}

// attachConds moves the conditions that need only the joined relations from the chain to a join.
func (c *joinChain) attachConds(join *joinNode, joined relationSet, columns []expr) {
	var conds []expr
	var waiting []chainCond
	for _, cond := range c.conds {
		if cond.needs&^joined != 0 {
			waiting = append(waiting, cond)
			continue
		}
		moved, _ := hint{cond: cond.expr}.over(columns, 0)
		conds = append(conds, moved.cond)
	}
	c.conds = waiting
	join.setConds(conds)
}
