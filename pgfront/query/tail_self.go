package query

import "slices"

// A query may compare a tail with its own stream:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s WHERE kind = 'paid')
//
// In the present, an entry may find itself. At the snapshot, it misses the other new entries. Only the author knows which is
// meant, unless the conditions say how the two entries are related. Without that, a join or IN reads the stream only once,
// and the statement gets hazard.TailReadsItself. A correlated subquery only gets the hazard.

// selfReads are the parts of a statement that read a tail's stream, and do not say which entries count.
type selfReads struct {
	run           *run
	joinReadsOnce map[*joinNode]bool
	inReadsOnce   map[*query]bool
	late          map[any]bool // by lateKey
	streams       map[OID]bool // that have the hazard
	nested        []nestedIn   // still to be checked
}

// nestedIn is an IN within a part that is read for the rows of some tails.
type nestedIn struct {
	q     *query
	tails []tracedEntry
}

// selfReads examines the plan at its first call, and again after a tail has named another stream.
func (r *run) selfReads() *selfReads {
	if r.self != nil {
		return r.self
	}
	s := &selfReads{run: r, joinReadsOnce: map[*joinNode]bool{}, inReadsOnce: map[*query]bool{},
		late: map[any]bool{}, streams: map[OID]bool{}}
	if r.follows {
		walkWithSubqueries(r.root, s.checkStep, func(expr) {})
	}
	for i := 0; i < len(s.nested); i++ {
		in := s.nested[i]
		if _, isDecided := s.inReadsOnce[in.q]; !isDecided { // the planner copies a tail's conditions to what it is joined with
			s.inReadsOnce[in.q] = s.checkKept(in.tails, keptPart{plan: in.q.plan, readsOnce: in.q.volatile})
		}
	}
	r.self = s
	return s
}

func (s *selfReads) checkStep(p planNode) {
	exprs, input, isForEachRow := expressionsOf(p), p, true
	switch n := p.(type) {
	case *scanNode:
		exprs = n.filter // the others say where it begins
	case *joinNode:
		s.checkJoin(n)
	case *filterNode:
		exprs = conjuncts(n.cond)
	case *projectNode, *projectSetNode:
		input = p.children()[0]
	default:
		if inputs := p.children(); len(inputs) == 1 {
			input = inputs[0]
		}
		isForEachRow = false
	}
	for _, root := range exprs {
		walk(root, func(e expr) bool {
			q := queryOf(e)
			switch in, _ := e.(*quantifiedQuery); {
			case q == nil:
			case q.correlated:
				s.checkCorrelated(s.traceTails(input, q.outerReads, nil), q.plan, q.outerReads)
			case in != nil && in.keys != nil:
				s.checkIn(in, input, withoutAttempt(root))
			case isForEachRow && !mayDropEntry(root, e):
				s.checkOnce(q, input, root)
			}
			return true
		})
	}
}

// checkIn checks an IN within root, an expression over the rows of input.
func (s *selfReads) checkIn(in *quantifiedQuery, input planNode, root expr) {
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
	ops, wantsMatch := slices.Repeat([]string{"="}, len(operands)), !mayDropEntry(root, in)
	once := s.checkKept(tails, keptPart{plan: in.q.plan, operands: operands, ops: ops, wantsMatch: wantsMatch, readsOnce: in.q.volatile})
	s.inReadsOnce[in.q] = s.inReadsOnce[in.q] || once
	// Without another condition, running late would add only the first entry itself, and later ones.
	if once && wantsMatch && (root != in || haveEnded(tails) || slices.ContainsFunc(tails, tracedEntry.isFiltered)) {
		s.runLate(in.q.plan)
	}
}

func (s *selfReads) checkJoin(n *joinNode) {
	if n.lateral {
		s.checkCorrelated(s.traceTails(n.left, n.lateralReads, nil), n.right, n.lateralReads)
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
		wantsMatch: n.kind == innerJoin,
		readsOnce:  !n.endless && n.preserves(side), // see keepFresh
	})
}

// keptPart is a plan whose rows a join or IN keeps.
type keptPart struct {
	plan       planNode
	operands   []expr   // over its rows
	ops        []string // compare each operand with that of the tail
	conds      []expr   // that a row has to meet to match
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
	s.eachOwnScan(tails, part.plan, func(within planNode, scan *scanNode, tails []tracedEntry) {
		if part.readsOnce || fresh == nil || within != part.plan || !isClear(scan, tails) {
			once, s.streams[scan.rel.Desc().OID] = true, true
		}
	})
	return once
}

// checkCorrelated checks a plan that runs for each row. reads are the columns of that row, and the operands of the tails.
func (s *selfReads) checkCorrelated(tails []tracedEntry, p planNode, reads []expr) {
	s.eachOwnScan(tails, p, func(within planNode, scan *scanNode, tails []tracedEntry) {
		other, stream := traceEntry(within, scan, nil, nil), scan.rel.Desc()
		isFixedEnd := func(b bound) bool { return b.isLast() && !contains(b.value, isOuterColumn) && !correlates(b.value) }
		relates := func(tail tracedEntry) bool {
			return slices.ContainsFunc(scan.bounds, isFixedEnd) || slices.ContainsFunc(comparisonsIn(other.conds), func(c comparisonBetween) bool {
				c.own = overOuterEntry(c.own, reads, tail.operands)
				return c.relates(stream, c.op != "=" || !isColumn(c.other, stream, stream.EntryID))
			})
		}
		if other.shared || !s.isRelatedToAll(tails, other, relates) {
			s.streams[stream.OID] = true
		}
	})
}

// overOuterEntry replaces the outer columns of e, which are among reads, by their traces. It returns nil if one has none.
func overOuterEntry(e expr, reads, traces []expr) expr {
	isTraced := fieldsIn(e) == nil
	e = rewrite(e, func(e expr) expr {
		outer, ok := e.(*outerColumn)
		if !ok {
			return nil
		}
		i := slices.IndexFunc(reads, func(read expr) bool { c, ok := read.(*column); return ok && c.name == outer.name })
		if isTraced = isTraced && i >= 0 && traces[i] != nil; isTraced {
			return traces[i]
		}
		return nil
	})
	if !isTraced {
		return nil
	}
	return e
}

func (s *selfReads) isRelatedToAll(tails []tracedEntry, other tracedEntry, relates func(tail tracedEntry) bool) bool {
	return !slices.ContainsFunc(tails, func(tail tracedEntry) bool {
		stopIfEnded(s.run.Ctx)
		return !relates(tail) && !s.run.excludes(tail, other) && !s.run.excludes(other, tail)
	})
}

// traceTails calls traceEntry for each tail of a plan.
func (s *selfReads) traceTails(p planNode, operands, conds []expr) (tails []tracedEntry) {
	walkPlan(p, func(step planNode) bool {
		if scan, ok := step.(*scanNode); ok && scan.follow {
			stopIfEnded(s.run.Ctx)
			tails = append(tails, traceEntry(p, scan, operands, conds))
		}
		return true
	})
	return tails
}

// tailsOf returns those of some tails that follow the stream of a scan.
func (s *selfReads) tailsOf(scan *scanNode, tails []tracedEntry) (its []tracedEntry) {
	stopIfEnded(s.run.Ctx)
	for _, t := range tails {
		if t.scan.mayFollow(scan) && (t.scan.name == nil || s.run.isFollowed(scan)) {
			its = append(its, t)
		}
	}
	return its
}

// eachOwnScan visits the scans of a plan and its correlated subqueries that read the stream of some tails, with those tails.
// It leaves an uncorrelated IN for later.
func (s *selfReads) eachOwnScan(tails []tracedEntry, p planNode, visit func(within planNode, _ *scanNode, its []tracedEntry)) {
	if tails == nil {
		return
	}
	walkReadings(p, func(within planNode, scan *scanNode) {
		if its := s.tailsOf(scan, tails); its != nil {
			visit(within, scan, its)
		}
	}, func(in *query) { s.nested = append(s.nested, nestedIn{in, tails}) })
}
