package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A page of walle.read() shows the present, but the history of a tail must end at the snapshot:
//
//	SELECT … FROM walle.read('s') UNION ALL SELECT … FROM tail('s')
//
// A tail with a computed start may begin at the snapshot or anywhere else, even where this page ends. So a page that waits
// for entries shows the present beside it, and the statement gets hazard.TailReadsItself, since the two may overlap.

// pageUse is what the rest of a statement does with the stream of a page.
type pageUse struct {
	tails     []*scanNode // that may follow it
	isScanned bool        // so it is in the snapshot
	isBranch  bool        // the page is within a UNION
}

func (r *run) useOf(page *readNode) (use pageUse) {
	stream := page.pages.Desc().OID
	walkWithSubqueries(r.root, func(p planNode) {
		stopIfEnded(r.Ctx)
		if tail := tailOf(p); tail != nil && (tail.name != nil || tail.rel.Desc().OID == stream) {
			use.tails = append(use.tails, tail)
		}
		switch n := p.(type) {
		case *scanNode:
			use.isScanned = use.isScanned || !n.follow && n.rel.Desc().OID == stream
		case *appendNode:
			use.isBranch = use.isBranch || hasStep(n, func(p planNode) bool { return p == page })
		}
	}, func(expr) {})
	return use
}

// viewPages returns what a call of walle.read() sees.
func (r *run) viewPages(n *readNode, waits bool) relation.Relation {
	if r.snapshot == nil || n.follows() || r.follows && r.moment != atSnapshot {
		return r.view(n.pages)
	}
	use, _ := share(r, n, func() (pageUse, error) { return r.useOf(n), nil })
	stream := n.pages.Desc()
	var isContinued, isComputed bool
	for _, tail := range use.tails {
		if tail.name == nil || r.followedStreams()[stream.OID] {
			isContinued = isContinued || !tail.hasFirstEntry()
			isComputed = isComputed || slices.ContainsFunc(tail.firstEntries(), func(e expr) bool {
				return hasSubquery(e) || contains(e, isOuterColumn)
			})
		}
	}
	if r.follows && (isContinued || !waits && use.isScanned && use.tails != nil) {
		return r.view(n.pages)
	}
	if use.isBranch && (isContinued || isComputed) {
		r.snapshot.NoteSelfRead(stream.Name)
	}
	return r.snapshot.View(n.pages)
}
