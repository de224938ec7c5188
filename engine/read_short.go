package engine

import (
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// pickFirstPage tries to fill the first page of a read that needs only a few entries, and reports whether it did.
// Opening an iterator of the store would take most of such a read's time, and a Picker needs no iterator for entries
// that are read often. run is the range that this node's replica holds.
func (s *scanner) pickFirstPage(run node.ScanRequest) bool {
	p, req := &s.page, &s.req
	if p.few <= 0 || p.few > firstPickEntries || req.Local || req.Follow || req.Once || req.NoData {
		return false
	}
	ids := make([]replication.EntryID, 0, firstPickEntries)
	for id := firstOf(run); len(ids) < p.few && run.From <= id && id <= run.To; id = after(run, id) {
		ids = append(ids, id)
	}
	picker := NewPicker(s.engine, *req)
	if len(picker.pickNow(ids, firstPageBytes)) == 0 { // a larger page would need a loan
		return false
	}
	p.Batch, p.at, p.few, p.bytes = picker.batch, 0, 0, firstPageBytes
	return true
}
