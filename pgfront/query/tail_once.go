package query

// Some parts of a statement with a tail read the followed stream only once, as in k > (SELECT max(k) FROM s). They end at the
// snapshot, after which the tail begins: in the present they would have the tail's first entries, and drop them.
// tail_late_read.go has the exceptions.

// isFollowed reports whether the statement has a tail of the stream that a scan reads. A tail whose stream is named by an
// expression counts once it has begun.
func (r *run) isFollowed(scan *scanNode) bool {
	stopIfEnded(r.Ctx)
	return r.follows && r.followedStreams()[scan.rel.Desc().OID]
}

func (r *run) followedStreams() map[OID]bool {
	if r.followed == nil {
		r.followed = map[OID]bool{}
		walkPlan(r.root, func(p planNode) bool {
			if scan := tailOf(p); scan != nil && scan.name == nil {
				r.followed[scan.rel.Desc().OID] = true
			}
			return true
		})
	}
	return r.followed
}

// readsSnapshot reports whether a plan without a tail, or one of its subqueries, reads the stream of a tail, and does not
// run late.
func (r *run) readsSnapshot(p planNode) (reads bool) {
	if r.follows && !follows(p) && !r.selfReads().late[lateKey(p)] {
		walkWithSubqueries(p, func(p planNode) {
			scan, ok := p.(*scanNode)
			reads = reads || ok && !scan.follow && r.isFollowed(scan)
		}, func(expr) {})
	}
	return reads
}

// momentOfOnce is the moment for a plan whose rows are kept for the rest of the statement.
func (r *run) momentOfOnce(p planNode) moment {
	if r.readsSnapshot(p) {
		return beforeTail
	}
	return besideTail
}

// shareResult is share for the result of a subquery.
func shareResult[T any](r *run, q *query, build func() (T, error)) (T, error) {
	return share(r, q, func() (T, error) {
		if !q.correlated {
			defer r.leave(r.enter(r.momentOfOnce(q.plan)))
		}
		return build()
	})
}

// runEarly runs the subqueries that read a followed stream once, and the aggregates of such WITH queries, before a trim
// can change their results. An error is kept for the first row that needs the result.
func (r *run) runEarly(stream OID) {
	if !r.follows || (r.hasBegunTail && r.followed[stream]) {
		return
	}
	r.hasBegunTail, r.followedStreams()[stream] = true, true
	r.self = nil
	defer r.leave(r.moment)
	r.moment = besideTail
	f, inRange := &frame{run: r}, map[planNode]bool{} // a tail that may follow a wait evaluates its own range
	walkWithSubqueries(r.root, func(p planNode) {
		for _, part := range rangePlansOf(p) {
			if r.mayWait && !inRange[part] {
				walkWithSubqueries(part, func(p planNode) { inRange[p] = true }, func(expr) {})
			}
		}
		if n, ok := p.(*cteNode); ok && *n.cte.uses > 1 && !n.cte.varies() && r.mayRunEarly(n) && hasAggregate(n) {
			_ = eachRow(n, r, f, func([]Value) (bool, error) { return false, nil }) // the first row needs the whole input
		}
	}, func(e expr) {
		x, ok := e.(interface{ runOnce(*frame) })
		if q := queryOf(e); ok && !q.correlated && !inRange[unmeasured(q.plan)] && r.mayRunEarly(q.plan) {
			x.runOnce(f)
		}
	})
}

func hasAggregate(p planNode) bool {
	return hasStep(p, func(p planNode) bool { _, is := p.(*aggNode); return is })
}

// mayRunEarly reports whether a plan reads a followed stream, and neither waits for entries nor has an effect.
func (r *run) mayRunEarly(p planNode) bool {
	harmless := r.readsSnapshot(p) && r.watch(p) != nil
	if harmless {
		walkWithSubqueries(p, func(planNode) {}, func(e expr) {
			if c := callOf(e); c != nil && c.volatile && !onlyComputes(c.name) {
				harmless = false
			}
		})
	}
	return harmless
}

func (x *existsQuery) runOnce(f *frame) { _, _ = x.eval(f) }
func (x *scalarQuery) runOnce(f *frame) { _, _ = x.eval(f) }
func (x *arrayQuery) runOnce(f *frame)  { _, _ = x.eval(f) }
func (x *rowQuery) runOnce(f *frame)    { _, _ = x.row(f) }

func (x *quantifiedQuery) runOnce(f *frame) {
	if x.keys != nil {
		_, _ = x.firstHashed(f)
	} else {
		_, _ = x.materialize(f)
	}
}
