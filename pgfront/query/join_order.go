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
	waits bool        // it may fail, and needs all relations up to its own join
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
	if slices.IsSorted(order) {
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
			c.addConds(n, frames)
			return
		}
	}
	for range frames {
		p = &frameNode{input: p}
	}
	c.relations = append(c.relations, chainRelation{plan: p, at: c.width, width: width})
	c.width += width
}

// addConds adds the conditions of the join that has brought in the last relation. One that may fail must not meet rows
// that earlier joins would have removed, so it waits for all of them. But a join evaluates its keys for all rows of its
// sides, so a key need not wait if no earlier condition is about its relations.
func (c *joinChain) addConds(n *joinNode, frames int) {
	var filtered relationSet
	for _, cond := range c.conds {
		filtered |= cond.needs
	}
	for _, cond := range n.conds {
		needs := c.readBy(cond)
		_, isKey := n.keyOf(cond)
		waits := mayFail(cond) && (!isKey || needs&filtered != 0)
		if waits {
			needs = 1<<len(c.relations) - 1
		}
		c.conds = append(c.conds, chainCond{deepen(cond, -frames), needs, waits})
	}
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
		allowed := c.allowedAfter(joined)
		next := bits.TrailingZeros64(uint64(cmp.Or(hashed&allowed, connected&allowed, allowed)))
		order, joined = append(order, next), joined|1<<next
	}
	return order
}

// allowedAfter returns the relations that may be joined next. The relation of an equality that waits must come after all
// earlier ones: another join would take the equality for its key, and evaluate it for all rows of a side.
func (c *joinChain) allowedAfter(joined relationSet) relationSet {
	allowed := ^joined
	for _, cond := range c.conds {
		if own := cond.needs &^ (cond.needs >> 1); cond.waits && isEquality(cond.expr) && cond.needs&^joined != own {
			allowed &^= own
		}
	}
	return allowed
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
