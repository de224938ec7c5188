package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// A query may compare a tail with its own stream:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s WHERE kind = 'paid')
//
// In the present, an entry may find itself. At the snapshot, it misses the other new entries. Only the author knows which is
// meant, unless the conditions tell the two entries apart. Without that, a join or IN reads the snapshot, a correlated
// subquery reads the present, and the statement gets hazard.TailReadsItself.

// selfReads are the parts of a statement that read a tail's stream, and in which an entry may find itself.
type selfReads struct {
	run     *run
	once    map[any]bool // by *joinNode, and by the *query of IN: it must not keep up with the tail
	streams map[OID]bool // that are read so
	nested  []nestedIn
}

// nestedIn is an IN within a part that is read for the rows of some tails.
type nestedIn struct {
	q     *query
	tails []*scanNode
}

// selfReads examines the plan at its first call, and again after a tail has named another stream.
func (r *run) selfReads() *selfReads {
	if r.self != nil {
		return r.self
	}
	s := &selfReads{run: r, once: map[any]bool{}, streams: map[OID]bool{}}
	if r.follows {
		walkWithSubqueries(r.root, s.checkStep, func(expr) {})
	}
	for i := 0; i < len(s.nested); i++ {
		in := s.nested[i]
		if _, isCopy := s.once[in.q]; !isCopy { // a copy of a tail's condition goes by the original
			s.once[in.q] = s.mayFindItself(in.tails, in.q.plan, func(_, _ *scanNode) bool { return false })
		}
	}
	r.self = s
	return s
}

func (s *selfReads) checkStep(p planNode) {
	exprs, input := expressionsOf(p), p
	if scan, ok := p.(*scanNode); ok {
		exprs = scan.filter // the others say where it begins
	} else if join, ok := p.(*joinNode); ok {
		s.checkJoin(join)
	} else if inputs := p.children(); len(inputs) == 1 {
		input = inputs[0]
	}
	if !slices.ContainsFunc(exprs, hasSubquery) {
		return
	}
	tails := tailsOf(p)
	for _, e := range exprs {
		walk(e, func(e expr) bool {
			if in, ok := e.(*quantifiedQuery); ok && in.keys != nil && tails != nil {
				s.checkIn(in, input, tails)
			} else if q := queryOf(e); q != nil && q.correlated {
				s.mayFindItself(tails, q.plan, isTiedToOuterRow)
			}
			return true
		})
	}
}

func (s *selfReads) checkIn(in *quantifiedQuery, input planNode, tails []*scanNode) {
	column := func(e expr) expr {
		if slot, ok := e.(*slot); ok && slices.Contains(in.slots, slot) {
			return in.q.columnExpr(slices.Index(in.slots, slot))
		}
		return nil
	}
	finds := s.mayFindItself(tails, in.q.plan, func(tail, scan *scanNode) bool {
		return slices.ContainsFunc(in.keys, func(k joinKey) bool {
			return scan.tellsApart("=", overScan(input, k.left, tail), overScan(in.q.plan, rewrite(k.right, column), scan))
		})
	})
	s.once[in.q] = s.once[in.q] || finds
}

func (s *selfReads) checkJoin(n *joinNode) {
	followed, side, overTail, overSide := n.left, n.right, n.overLeft, n.overRight
	switch {
	case n.lateral:
		s.mayFindItself(tailsOf(n.left), n.right, isTiedToOuterRow)
		return
	case n.leftFollows == n.rightFollows:
		return
	case n.rightFollows:
		followed, side, overTail, overSide = side, followed, overSide, overTail
	}
	s.once[n] = s.mayFindItself(tailsOf(followed), side, func(tail, scan *scanNode) bool {
		return anyComparison(n.conds, func(op string, a, b expr) bool {
			a, b = overTail(a, tail), overSide(b, scan)
			asksForItself := n.kind == innerJoin && op == "=" && scan.isEntryID(a) && scan.isEntryID(b)
			return asksForItself || scan.tellsApart(op, a, b)
		})
	})
}

// mayFindItself reports whether a plan, which is read for the rows of some tails, has a scan of the stream of one of them
// that neither their filters nor areApart keep from the entry itself.
func (s *selfReads) mayFindItself(tails []*scanNode, p planNode, areApart func(tail, scan *scanNode) bool) (finds bool) {
	if tails == nil {
		return false
	}
	r := s.run
	walkEachReading(p, func(scan *scanNode) {
		for _, tail := range tails {
			stopIfEnded(r.Ctx)
			isSame := tail.mayFollow(scan) && (tail.name == nil || r.isFollowed(scan))
			if isSame && !r.excludes(tail, scan) && !r.excludes(scan, tail) && !areApart(tail, scan) {
				finds, s.streams[scan.rel.Desc().OID] = true, true
			}
		}
	}, func(in *query) { s.nested = append(s.nested, nestedIn{in, tails}) })
	return finds
}

func tailsOf(p planNode) (tails []*scanNode) {
	walkPlan(p, func(p planNode) bool {
		if scan, ok := p.(*scanNode); ok && scan.follow {
			tails = append(tails, scan)
		}
		return true
	})
	return tails
}

// excludes reports whether an equality of one scan contradicts the filter of another, as kind = 'a' does kind = 'b'.
func (r *run) excludes(one, other *scanNode) bool {
	return slices.ContainsFunc(one.filter, func(cond expr) bool {
		t := termOf(cond, isFixedInRun)
		if t.kind != comparedTerm || !t.isEquality() || hasSubquery(t.operand) ||
			(t.t != t.operand.typ() && !(datum.IsInteger(t.t) && datum.IsInteger(t.operand.typ()))) {
			return false
		}
		operand := one.byName(t.operand).String()
		return slices.ContainsFunc(other.filter, func(cond expr) bool {
			stopIfEnded(r.Ctx)
			cond = rewrite(other.byName(cond), func(e expr) expr {
				if e.String() == operand {
					return t.value
				}
				return nil
			})
			if namesIn(cond) != nil {
				return false
			}
			v, ok := fixedValue(cond, &frame{run: r})
			return ok && !v.IsTrue()
		})
	})
}

// isTiedToOuterRow reports whether the scan of a correlated subquery says which entries it means.
func isTiedToOuterRow(_, scan *scanNode) bool {
	byOuterName := func(e expr) expr {
		if c, ok := e.(*outerColumn); ok {
			return newNamedColumn(c.name[strings.LastIndexByte(c.name, '.')+1:], c.t)
		}
		return nil
	}
	return scan.hasLastEntry() || anyComparison(scan.filter, func(op string, outer, own expr) bool {
		return isFixed(outer) && scan.tellsApart(op, rewrite(outer, byOuterName), scan.byName(own))
	})
}

// anyComparison reports whether one of the conditions is a comparison that passes a test, with its operands in either order.
func anyComparison(conds []expr, test func(op string, a, b expr) bool) bool {
	return slices.ContainsFunc(conds, func(cond expr) bool {
		c, ok := cond.(*call2)
		return ok && (operators[c.name].commuted != "" || c.name == "<>") && (test(c.name, c.left, c.right) || test(c.name, c.right, c.left))
	})
}

// tellsApart reports whether a comparison of two entries of the scan's stream says how they are related: by different
// columns, as in id = parent, or by their positions, as in entry_id < entry_id or version = version - 1. The operands are
// results of byName, or nil.
func (n *scanNode) tellsApart(op string, a, b expr) bool {
	left, right := namesIn(a), namesIn(b)
	if left == nil || right == nil {
		return false
	}
	if !slices.ContainsFunc(left, func(name string) bool { return slices.Contains(right, name) }) {
		return op == "="
	}
	isPosition := func(e expr) bool { return n.isEntryID(e) || n.isVersion(e) }
	if op != "=" {
		return isPosition(a) && isPosition(b)
	}
	isNeighbor := func(e expr) bool {
		c, ok := e.(*call2)
		return ok && (c.name == "+" || c.name == "-") && isPosition(c.left)
	}
	return isPosition(a) && isNeighbor(b) || isNeighbor(a) && isPosition(b)
}

func (n *scanNode) isEntryID(e expr) bool { return n.isNamed(e, n.rel.Desc().EntryID) }

func (n *scanNode) isVersion(e expr) bool {
	key := n.rel.Desc().Key
	return key != nil && key.Version > 0 && n.isNamed(e, key.Version)
}
