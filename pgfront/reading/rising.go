package reading

import (
	"context"

	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/relation"
)

// MaybeLatest is relation.Rising's. The index knows neither the transaction's own rows nor the entries of a later pin. And a
// scan of the last entries would miss the error of a pin that is torn.
func (v *streamView) MaybeLatest(ctx context.Context, x *relation.Index, count int, noNulls bool) (first int64, ok bool) {
	r := v.found
	if v.pin == nil || v.failure != nil || v.growing || v.pin.Torn || v.buffered > 0 || r.isNew() || !r.TakesLookups() {
		return 0, false
	}
	req := r.request(relation.ScanSpec{Entries: relation.FullSpan(), Descending: true}, v.pin)
	claim := keys.Latest{Index: segment.Fingerprint(x.Fingerprint), Count: count, NoNulls: noNulls}
	return int64(v.pin.Commit) - int64(count) + 1, r.reader.Keys.Proves(ctx, req, v.pin.Bounds, claim)
}
