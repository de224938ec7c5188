package pgfront

import (
	"math"

	"github.com/walle-log/walle/engine"
)

// unread returns the entries after the current page. ok is false unless they are consecutive, and nobody needs to see
// each of them pass, as a consumer does.
func (r *streamRows) unread() (_ engine.Range, ok bool) {
	scan := r.scan
	if pinned, ok := scan.(*pinnedScan); ok {
		scan = pinned.Scanner
	}
	rest, ok := engine.RangeOf(scan)
	return rest, ok && r.begun && !r.batch.off
}

// Skip implements relation.Skipper. It does not skip in a stream with abandoned entries, whose ids have no rows.
func (r *streamRows) Skip(n int64) int64 {
	rest, ok := r.unread()
	if !ok {
		return 0
	}
	inPage := min(n, int64(len(r.ahead)-r.at))
	r.at += int(inPage)
	now, _ := r.stream.session.server.cfg.Catalog.Snapshot().StreamByID(r.stream.desc.ID)
	if inPage == n || now.Lost().Count(1, math.MaxInt64) > 0 {
		return inPage
	}
	beyond := min(n-inPage, rest.Len())
	rest.Skip(beyond)
	return inPage + beyond
}
