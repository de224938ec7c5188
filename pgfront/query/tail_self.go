package query

import "slices"

// A query may compare a tail with its own stream:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s WHERE kind = 'paid')
//
// In the present, an entry may find itself. At the snapshot, it misses the other new entries. Only the author knows which is
// meant, unless the conditions say how the two entries are related. Without that, a join or IN reads the stream only once,
// and the statement gets hazard.TailReadsItself. Other subqueries only get the hazard.

// selfReads are the parts of a statement that read a tail's stream, and do not say which entries count.
type selfReads struct {
	run           *run
	joinReadsOnce map[*joinNode]bool
	inReadsOnce   map[*query]bool
	readsOwn      map[*query]bool // for each subquery that tails need once: it reads the stream of one
	late          map[any]bool    // by lateKey
	streams       map[OID]bool    // that have the hazard
	nested        []nestedIn      // still to be checked
}

// nestedIn is an IN within a part that is read for the rows of some tails.
type nestedIn struct {
	q      *query
	tails  []tracedEntry
	isLate bool // if it is read once
}

// selfReads examines the plan at its first call, and again after a tail has named another stream.
func (r *run) selfReads() *selfReads {
	if r.self != nil {
		return r.self
	}
	s := &selfReads{run: r, joinReadsOnce: map[*joinNode]bool{}, inReadsOnce: map[*query]bool{},
		readsOwn: map[*query]bool{}, late: map[any]bool{}, streams: map[OID]bool{}}
	if r.follows {
		walkWithSubqueries(r.root, s.checkStep, func(expr) {})
	}
	for i := 0; i < len(s.nested); i++ {
		in := s.nested[i]
		if _, isDecided := s.inReadsOnce[in.q]; !isDecided { // the planner copies a tail's conditions to what it is joined with
			s.inReadsOnce[in.q] = s.checkKept(in.tails, keptPart{plan: in.q.plan, readsOnce: in.q.volatile})
			if s.inReadsOnce[in.q] && in.isLate {
				s.runLate(in.q.plan)
			}
		}
	}
	s.runOthersLate()
	r.self = s
	return s
}

func (s *selfReads) checkStep(p planNode) {
	exprs, input, isCondition := rowExpressionsOf(p), p, true
	switch n := p.(type) {
	case *scanNode:
	case *cteNode:
		s.checkSharedWith(n)
	case *joinNode:
		s.checkJoin(n)
		isCondition = n.kind == innerJoin
	case *filterNode:
		exprs = conjuncts(n.cond)
	default:
		if inputs := p.children(); len(inputs) == 1 {
			input = inputs[0]
		}
		isCondition = false
	}
	for _, root := range exprs {
		walk(root, func(e expr) bool {
			q := queryOf(e)
			switch in, _ := e.(*quantifiedQuery); {
			case q == nil:
			case q.correlated:
				s.checkCorrelated(s.traceTails(input, q.outerReads, nil), q.plan, q.outerReads, isCondition)
			case in != nil && in.keys != nil:
				s.checkIn(in, input, withoutAttempt(root), isCondition)
			default:
				tails := s.traceTails(input, nil, nil)
				s.checkOnce(tails, q, mayDropEntry(root, e) && continueSnapshot(tails) || isCondition && !s.isAboutTail(root, input))
			}
			return true
		})
	}
}

// checkCorrelated checks a plan that runs for each row. reads are the columns of that row, and the operands of the tails.
func (s *selfReads) checkCorrelated(tails []tracedEntry, p planNode, reads []expr, isCondition bool) {
	visitOnce := func(q *query, isIn bool) {
		if isIn {
			s.nested = append(s.nested, nestedIn{q, tails, !continueSnapshot(tails)})
		} else {
			s.checkOnce(tails, q, isCondition && continueSnapshot(tails))
		}
	}
	s.eachOwnScan(tails, p, visitOnce, func(within planNode, scan *scanNode, tails []tracedEntry) {
		other, stream := traceEntry(within, scan, nil, nil), scan.rel.Desc()
		relates := func(tail tracedEntry) bool {
			return scan.hasFixedEnd() || slices.ContainsFunc(comparisonsIn(other.conds), func(c comparisonBetween) bool {
				c.own = overOuterEntry(c.own, reads, tail.operands)
				return c.relates(stream, c.op != "=")
			})
		}
		if other.shared || !s.isRelatedToAll(tails, other, relates) {
			s.streams[stream.OID] = true
		}
	})
}

// overOuterEntry replaces the outer columns of e, which are among reads, by their traces. It returns nil if one has none.
func overOuterEntry(e expr, reads, traces []expr) expr {
	isTraced := !readsEntry(e)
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
		if scan := tailOf(step); scan != nil {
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
// visitOnce gets the uncorrelated subqueries.
func (s *selfReads) eachOwnScan(tails []tracedEntry, p planNode, visitOnce func(_ *query, isIn bool),
	visit func(within planNode, _ *scanNode, its []tracedEntry),
) {
	if tails == nil {
		return
	}
	walkReadings(p, func(within planNode, scan *scanNode) {
		if its := s.tailsOf(scan, tails); its != nil {
			visit(within, scan, its)
		}
	}, visitOnce)
}
