package reading

import (
	"cmp"
	"context"
	"math"

	"github.com/walle-log/walle/query/relation"
)

// mustPassAll reports whether a scan must visit every entry, because it may be a consumer's read. A consumer may
// acknowledge only entries that its scans have visited.
func (r *Stream) mustPassAll(spec *relation.ScanSpec) bool {
	return r.reader.Consumers != nil && spec.Returned && !spec.Descending && spec.Entries.From > 0
}

// MaySkip implements relation.Log. A local read may skip only if this node has all entries of the range. Otherwise a
// scan would return the rows up to the first missing entry, whereas counting the entries in order to skip them would
// fail at once.
func (v *streamView) MaySkip(ctx context.Context, spec relation.ScanSpec) bool {
	if v.mustPassAll(&spec) {
		return false
	}
	if !v.reader.Settings.ReadsLocal() {
		return true
	}
	err := v.checkPin(ctx)
	if err == nil {
		_, err = v.countRange(spec.Entries, v.pin.Bounds, 0)
	}
	return err == nil
}

// EntriesDuring implements relation.Log.
func (v *streamView) EntriesDuring(ctx context.Context, entries relation.Span, times relation.Spans) (relation.Spans, error) {
	var found []relation.Span
	// The transaction's own rows lie beyond the pin.
	if own := v.reader.Buffer.Appends().To(v.desc.ID); own.numbered(v.buffered) > 0 {
		found = append(found, relation.Span{From: int64(v.pin.Commit) + 1, To: math.MaxInt64})
	}
	for _, span := range times {
		req := v.found.request(relation.ScanSpec{Entries: entries}, v.pin)
		if err := v.found.narrow(ctx, &req, span); err != nil {
			return nil, err
		}
		found = append(found, relation.Span{From: int64(req.From), To: cmp.Or(int64(req.To), math.MaxInt64)})
	}
	return relation.Union(found...), nil
}
