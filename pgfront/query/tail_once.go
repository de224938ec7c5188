package query

// Some parts of a statement with a tail read the followed stream only once, as in k > (SELECT max(k) FROM s). They must see
// the snapshot, after which the tail begins. In the present they would have the tail's first entries, and drop them.

// isFollowed reports whether the statement has a tail of the stream that a scan reads.
func (r *run) isFollowed(scan *scanNode) bool {
	stream := scan.rel.Desc().OID
	isItsTail := func(s *scanNode) bool { return s.follow && s.rel.Desc().OID == stream }
	return r.follows && (r.followed[stream] || hasScan(r.root, isItsTail))
}

// readsFollowed reports whether a plan without a tail reads the stream of one.
func (r *run) readsFollowed(p planNode) bool {
	return r.follows && !follows(p) && hasScan(p, r.isFollowed)
}

// openOnce opens a plan whose rows are kept for the rest of the statement.
func (r *run) openOnce(p planNode, outer *frame) (Rows, error) {
	if r.readsFollowed(p) {
		return r.openAt(atSnapshot, p, outer)
	}
	return p.open(r, outer)
}

// shareResult is share for the result of a subquery.
func shareResult[T any](r *run, q *query, build func() (T, error)) (T, error) {
	return share(r, q, func() (T, error) {
		if !q.correlated && r.readsFollowed(q.plan) {
			defer r.leave(r.moment)
			r.moment = atSnapshot // also within a correlated subquery, since the result outlasts that subquery's row
		}
		return build()
	})
}

// beginTail runs the subqueries that read the stream of a new tail once. Its first entry may come after a trim has erased
// what the snapshot had. An error is kept for the first row that needs the result.
func (r *run) beginTail(stream OID) {
	if !r.follows || r.followed[stream] {
		return
	}
	if r.followed == nil {
		r.followed = map[OID]bool{}
	}
	r.followed[stream] = true
	walkWithSubqueries(r.root, func(planNode) {}, func(e expr) {
		x, ok := e.(interface{ runOnce(*frame) })
		if q := queryOf(e); ok && !q.correlated && !q.volatile && r.readsFollowed(q.plan) && r.watch(q.plan) != nil {
			x.runOnce(&frame{run: r})
		}
	})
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
