package query

import "slices"

// A join and an IN keep the rows of a plan. These checks of selfReads decide whether those rows keep up with a tail.

// checkIn checks an IN within root, an expression over the rows of input.
func (s *selfReads) checkIn(in *quantifiedQuery, input planNode, root expr, isCondition bool) {
	tails := s.traceTails(input, mapped(in.keys, func(k joinKey) expr { return k.left }), nil)
	if tails == nil {
		return
	}
	column := func(e expr) expr {
		if slot, ok := e.(*slot); ok && slices.Contains(in.slots, slot) {
			return in.q.columnExpr(slices.Index(in.slots, slot))
		}
		return nil
	}
	operands := mapped(in.keys, func(k joinKey) expr { return rewrite(k.right, column) })
	ops, wantsMatch := slices.Repeat([]string{"="}, len(operands)), isCondition && isPositive(root, in)
	once := s.checkKept(tails, keptPart{plan: in.q.plan, operands: operands, ops: ops, wantsMatch: wantsMatch, readsOnce: in.q.volatile})
	s.inReadsOnce[in.q] = s.inReadsOnce[in.q] || once
	isNegated := mayDropEntry(root, in)
	keepsSnapshot := continueSnapshot(tails) && (isNegated || root == in) || isNegated && isCondition && !haveEnded(tails)
	if _, areBounded := s.ownStreams(tails, in.q.plan); once && (areBounded || !keepsSnapshot) {
		s.runLate(in.q.plan)
	}
}

func (s *selfReads) checkJoin(n *joinNode) {
	if n.lateral {
		s.checkCorrelated(s.traceTails(n.left, n.lateralReads, nil), n.right, n.lateralReads, false)
	}
	if n.lateral || n.leftFollows == n.rightFollows {
		return
	}
	followed, side := 0, 1
	if n.rightFollows {
		followed, side = side, followed
	}
	inputs, overTail, overSide := n.children(), n.overSide(followed), n.overSide(side)
	list := comparisonsIn(n.conds)
	tails := s.traceTails(inputs[followed], mapped(list, func(c comparisonBetween) expr { return overTail(c.own) }), mapped(n.conds, overTail))
	if _, isScan := maybeWrappedScan(inputs[side]); haveEnded(tails) && (isScan || n.leftFollows) { // a summary on the left comes first
		s.runLate(inputs[side])
		if isScan && n.kind == innerJoin { // it reads what the query has waited for
			return
		}
	}
	s.joinReadsOnce[n] = s.checkKept(tails, keptPart{
		plan:       inputs[side],
		operands:   mapped(list, func(c comparisonBetween) expr { return overSide(c.other) }),
		ops:        mapped(list, func(c comparisonBetween) string { return c.op }),
		conds:      mapped(n.conds, overSide),
		isJoined:   true,
		wantsMatch: n.kind == innerJoin,
	})
}

// keptPart is a plan whose rows a join or IN keeps.
type keptPart struct {
	plan       planNode
	operands   []expr   // over its rows
	ops        []string // compare each operand with that of the tail
	conds      []expr   // that a row has to meet to match
	isJoined   bool     // its subqueries have the snapshot, since they are needed before any row of the tail
	wantsMatch bool     // an entry is kept if it finds a row, so finding itself cannot drop it
	readsOnce  bool     // whatever its conditions are
}

// checkKept reports whether a part reads the stream of a tail, and must not or cannot keep up with it.
func (s *selfReads) checkKept(tails []tracedEntry, part keptPart) (once bool) {
	fresh := s.run.refresher(part.plan)
	isClear := func(scan *scanNode, tails []tracedEntry) bool {
		other, stream := traceEntry(part.plan, scan, part.operands, part.conds), scan.rel.Desc()
		return !other.displaces && (!other.shared || fresh.scan != nil) && s.isRelatedToAll(tails, other, func(tail tracedEntry) bool {
			for i, op := range part.ops {
				if (comparisonBetween{other.operands[i], op, tail.operands[i]}).relates(stream, part.wantsMatch) {
					return true
				}
			}
			return false
		})
	}
	visitOnce := func(q *query, isIn bool) {
		if isIn {
			s.nested = append(s.nested, nestedIn{q, tails, !part.isJoined && !continueSnapshot(tails)})
		} else {
			s.checkOnce(tails, q, part.isJoined)
		}
	}
	s.eachOwnScan(tails, part.plan, visitOnce, func(within planNode, scan *scanNode, tails []tracedEntry) {
		if part.readsOnce || fresh == nil || within != part.plan || !isClear(scan, tails) {
			once, s.streams[scan.rel.Desc().OID] = true, true
		}
	})
	return once
}
