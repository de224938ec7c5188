package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A page of walle.read() shows the present, but the history of a tail must end at the snapshot:
//
//	SELECT … FROM walle.read('s') UNION ALL SELECT … FROM tail('s')
//
// The two are known to meet only if the tail has no first entry. A computed start usually goes by the snapshot, but may be
// anywhere, so beside a union or a scan of the stream it gets hazard.TailReadsItself. In a union, the page then ends at the
// snapshot unless it waits for entries.

// pageUse is what the rest of a statement does with the stream of a page.
type pageUse struct {
	tails    []*scanNode // that may follow it
	hasUnion bool
	hasScan  bool // of the stream, which may end elsewhere than the page
}

// pageUseKey is that of a pageUse in run.shared.
type pageUseKey OID

func (r *run) useOfPages(stream OID) pageUse {
	use, _ := share(r, pageUseKey(stream), func() (use pageUse, _ error) {
		walkWithSubqueries(r.root, func(p planNode) {
			if tail := tailOf(p); tail != nil && (tail.name != nil || tail.rel.Desc().OID == stream) {
				use.tails = append(use.tails, tail)
			}
			_, isUnion := p.(*appendNode)
			scan, isScan := p.(*scanNode)
			use.hasUnion = use.hasUnion || isUnion
			use.hasScan = use.hasScan || isScan && !scan.follow && scan.rel.Desc().OID == stream
		}, func(expr) {})
		return use, nil
	})
	return use
}

// viewPages returns what a call of walle.read() sees.
func (r *run) viewPages(n *readNode, waits bool) relation.Relation {
	if r.snapshot == nil || n.follows() {
		return r.view(n.pages)
	}
	stream := n.pages.Desc()
	use := r.useOfPages(stream.OID)
	var anyOpen, anyStarted, anyComputed bool
	for _, tail := range use.tails {
		if tail.name == nil || !r.follows || r.followedStreams()[stream.OID] {
			start := tail.firstEntries()
			anyOpen, anyStarted = anyOpen || start == nil, anyStarted || start != nil
			anyComputed = anyComputed || slices.ContainsFunc(start, isComputedStart)
		}
	}
	isHistory := r.follows && r.moment == atSnapshot
	mayNotMeet := use.hasUnion && (anyComputed || anyOpen && (anyStarted || !isHistory)) || anyOpen && !r.follows
	if mayNotMeet || anyStarted && use.hasScan && (anyComputed || use.hasUnion) {
		r.snapshot.NoteSelfRead(stream.Name)
	}
	if !isHistory || anyOpen || mayNotMeet && !waits {
		return r.view(n.pages)
	}
	return r.snapshot.View(n.pages)
}

func isComputedStart(e expr) bool { return hasSubquery(e) || contains(e, isOuterColumn) }
