package query

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// joinChain is a sequence of inner joins, each of which adds one relation. The joins run in the written order, unless
// the next relation has no equality with the earlier ones. In that case, a later relation that has such an equality is
// joined first.
//
// A program may rely on an earlier join to keep rows away from a cast that would fail for them. So if any condition
// can fail, the conditions keep their order, and each condition joins only the relations that it needs:
//
//	FROM a, b, c, d WHERE b.x = c.x AND a.x = d.x AND c.y::int = d.y      (a JOIN d) JOIN (b JOIN c)
type joinChain struct {
	groups []joinGroup   // ordered by their first relations
	conds  []chainCond   // those that have not been attached to a join yet
	owners []relationSet // the relation of each column, in the written order
	moved  bool          // the order is not the written one
}

// joinGroup is a set of relations that have already been joined with each other.
type joinGroup struct {
	plan    planNode
	members relationSet
	columns []int // the position of each of its columns in the row as written
}

type chainCond struct {
	expr
	needs relationSet // the relations that must be joined before the condition is evaluated
}

// relationSet has a bit for each relation of a chain.
type relationSet uint64

const maxChain = 64

// maybeConnectedFirst reorders a chain of joins to avoid cross products. The new plan has the same rows and columns as
// n. ok is false if the order needs no change.
func maybeConnectedFirst(n *joinNode, hints []hint) (_ planNode, ok bool) {
	var c joinChain
	c.collect(n, n.leftWidth+n.rightWidth, 0, maxChain)
	if len(c.groups) < 3 {
		return nil, false
	}
	more := mapped(hints, func(h hint) expr { return h.cond }) // hints may have equalities that connect relations too
	for _, cond := range c.conds {
		more = append(more, cond.expr)
	}
	for _, e := range slices.Concat(more[:len(hints)], commonEqualities(more)) {
		if needs := c.readBy(e); isEquality(e) && !mayFail(e) && bits.OnesCount64(uint64(needs)) > 1 {
			c.conds = append(c.conds, chainCond{expr: e, needs: needs})
		}
	}
	slices.SortStableFunc(c.conds, func(a, b chainCond) int { return cmp.Compare(a.rank(), b.rank()) })
	for inOrder := slices.ContainsFunc(more[len(hints):], mayRejectRow); len(c.groups) > 1; {
		c.join(c.next(inOrder))
	}
	return &projectNode{input: c.groups[0].plan, exprs: c.columnsIn(c.groups[0])}, c.moved
}

// rank returns a sort key that orders conditions as the written joins evaluate them. That order goes join by join, and
// within a join the equalities that cannot fail come first.
func (c chainCond) rank() int {
	rank := 3 * bits.Len64(uint64(c.needs))
	switch {
	case !isEquality(c.expr):
		return rank + 2
	case mayRejectRow(c.expr):
		return rank + 1
	}
	return rank
}

// collect adds the relations of p to the chain. The parameter room limits how many it adds. The parameter frames
// counts the frameNodes around p, which the new joins will not have.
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
				needs := c.readBy(cond)
				// This condition may fail for some rows, and the join's other conditions may be keeping those rows
				// away from it.
				if _, isKey := n.keyOf(cond); !isKey && mayRejectRow(cond) {
					needs = c.readBy(conjunction(n.conds))
				}
				c.conds = append(c.conds, chainCond{deepen(cond, -frames), needs})
			}
			return
		}
	}
	for range frames {
		p = &frameNode{input: p}
	}
	g := joinGroup{plan: p, members: 1 << len(c.groups)}
	for range width {
		g.columns, c.owners = append(g.columns, len(c.owners)), append(c.owners, g.members)
	}
	c.groups = append(c.groups, g)
}

func (c *joinChain) readBy(e expr) (set relationSet) {
	walk(e, func(e expr) bool {
		if read, ok := e.(*column); ok {
			set |= c.owners[read.index]
		}
		return true
	})
	return set
}

// next chooses the two groups to join next: two that a condition connects, or else the first two. It prefers an
// equality, since that allows a hash join.
func (c *joinChain) next(inOrder bool) (left, right int) {
	for _, takesAny := range []bool{inOrder, true} {
		for _, cond := range c.conds {
			var needed []int
			for i, g := range c.groups {
				if g.members&cond.needs != 0 {
					needed = append(needed, i)
				}
			}
			if len(needed) == 2 && (takesAny || needed[0] == 0 && isEquality(cond.expr)) {
				return needed[0], needed[1]
			}
		}
	}
	return 0, 1
}

// join merges two groups into one, and attaches the conditions that need no other group.
func (c *joinChain) join(left, right int) {
	l, r := c.groups[left], c.groups[right]
	n := &joinNode{kind: innerJoin, left: l.plan, right: r.plan, leftWidth: len(l.columns), rightWidth: len(r.columns), ordered: true}
	both := joinGroup{n, l.members | r.members, slices.Concat(l.columns, r.columns)}
	isDue := func(cond chainCond) bool { return cond.needs&^both.members == 0 }
	columns := c.columnsIn(both)
	for _, cond := range c.conds {
		if isDue(cond) {
			moved, _ := hint{cond: cond.expr}.over(columns, 0)
			n.conds = append(n.conds, moved.cond)
		}
	}
	n.setConds(n.conds)
	c.groups[left] = both
	c.groups, c.conds, c.moved = slices.Delete(c.groups, right, right+1), slices.DeleteFunc(c.conds, isDue), c.moved || right > 1
}

// columnsIn maps each column of the row as written to its position in the group's row, if the group has it.
func (c *joinChain) columnsIn(g joinGroup) []expr {
	columns := make([]expr, len(c.owners))
	for i, written := range g.columns {
		columns[written] = &column{index: i, t: datum.UnknownOID, typmod: -1}
	}
	return columns
}
