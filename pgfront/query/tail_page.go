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
// anywhere, so such a union gets hazard.TailReadsItself. Its page ends at the snapshot unless it waits for entries.

// pageUse is what the rest of a statement does with the stream of a page.
type pageUse struct {
	tails    []*scanNode // that may follow it
	hasUnion bool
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
			use.hasUnion = use.hasUnion || isUnion
		}, func(expr) {})
		return use, nil
	})
	return use
}

// viewPages returns what a call of walle.read() sees.
func (r *run) viewPages(n *readNode, waits bool) relation.Relation {
	if r.snapshot == nil || n.follows() || r.follows && r.moment != atSnapshot {
		return r.view(n.pages)
	}
	stream := n.pages.Desc()
	use := r.useOfPages(stream.OID)
	var isContinued, isComputed bool
	for _, tail := range use.tails {
		if tail.name == nil || r.followedStreams()[stream.OID] {
			isContinued = isContinued || !tail.hasFirstEntry()
			isComputed = isComputed || slices.ContainsFunc(tail.firstEntries(), func(e expr) bool {
				return hasSubquery(e) || contains(e, isOuterColumn)
			})
		}
	}
	if isComputed && use.hasUnion || isContinued && !r.follows {
		r.snapshot.NoteSelfRead(stream.Name)
	}
	if r.follows && (isContinued || isComputed && !waits) {
		return r.view(n.pages)
	}
	return r.snapshot.View(n.pages)
}
