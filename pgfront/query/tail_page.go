package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// viewPages returns what a call of walle.read() sees. That is the present, but the history of a tail ends at the snapshot:
//
//	SELECT … FROM walle.read('s') UNION ALL SELECT … FROM tail('s')
//
// A page that waits for entries ends there only if the tail is known to return them. Where a page shows the present, and
// a tail may begin at the snapshot, they can overlap, so the statement gets hazard.TailReadsItself.
func (r *run) viewPages(n *readNode, waits bool) relation.Relation {
	if r.snapshot == nil || n.follows() || r.follows && r.moment != atSnapshot {
		return r.view(n.pages)
	}
	stream := n.pages.Desc()
	var isHistory, mayOverlap bool
	walkWithSubqueries(r.root, func(p planNode) {
		tail := tailOf(p)
		if tail == nil || tail.name == nil && tail.rel.Desc().OID != stream.OID {
			return
		}
		isOwn, start := tail.name == nil || r.followedStreams()[stream.OID], tail.firstEntries()
		goesBySnapshot := start == nil || slices.ContainsFunc(start, hasSubquery)
		isHistory = isHistory || !waits || isOwn && goesBySnapshot
		mayOverlap = mayOverlap || isOwn && (goesBySnapshot || slices.ContainsFunc(start, isLateral))
	}, func(expr) {})
	if r.follows && isHistory {
		return r.view(n.pages)
	}
	if mayOverlap {
		r.snapshot.NoteSelfRead(stream.Name)
	}
	return r.snapshot.View(n.pages)
}

func isLateral(argument expr) bool { return contains(argument, isOuterColumn) }
