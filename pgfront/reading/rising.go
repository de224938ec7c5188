package reading

import (
	"context"

	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/relation"
)

// MaybeLatest implements relation.Rising. It gives up if the transaction has rows of its own, or if the view may be
// pinned again, because the index covers neither those rows nor later entries. It also gives up if the pin is torn: its
// bounds may show a trim, but miss the appends before that trim. A full scan then fails, and a scan of only the last
// entries would miss that error.
func (v *streamView) MaybeLatest(ctx context.Context, x *relation.Index, count int, noNulls bool) (first int64, ok bool) {
	r := v.found
	if v.pin == nil || v.failure != nil || v.growing || v.pin.Torn || v.buffered > 0 || r.isNew() || !r.TakesLookups() {
		return 0, false
	}
	req := r.request(relation.ScanSpec{Entries: relation.FullSpan(), Descending: true}, v.pin)
	claim := keys.Latest{Index: segment.Fingerprint(x.Fingerprint), Count: count, NoNulls: noNulls}
	return int64(v.pin.Commit) - int64(count) + 1, r.reader.Keys.Proves(ctx, req, v.pin.Bounds, claim)
}
