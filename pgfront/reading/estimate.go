package reading

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/query/relation"
)

// Candidates is relation.Log's. It leaves errors to the scan.
func (v *streamView) Candidates(ctx context.Context, spec relation.ScanSpec, spans []relation.Span) (count int64) {
	if v.pin == nil || v.failure != nil {
		return 0
	}
	r, kept := v.found, relation.Span{From: int64(v.pin.First), To: int64(v.pin.Commit)}
	asked := relation.Union(slices.Clone(spans)...).Intersect(relation.Spans{kept})
	spec.Entries = asked.Hull()
	req := r.request(spec, v.pin)
	if len(asked) == 0 || r.narrow(ctx, &req, spec.AppendedAt) != nil {
		return 0
	}
	for _, span := range asked.Intersect(relation.Spans{{From: int64(req.From), To: cmp.Or(int64(req.To), kept.To)}}) {
		count += span.To - span.From + 1
	}
	if len(spec.Keys) > 0 && spec.KeyLeads(r.rel.Key) {
		spec.Lookups = nil
	}
	switch {
	case len(spec.Keys)+len(spec.Lookups) > 0 && r.TakesLookups():
		return min(count, r.reader.Keys.Estimate(ctx, r.filtered(ctx, req, &spec), v.pin.Bounds))
	case len(spec.Keys) > 0:
		return min(count, int64(len(spec.Keys[0].Values)))
	}
	return count
}

// EntrySize is relation.Log's. It takes the mean of the last few entries, once for each planned statement.
func (v *streamView) EntrySize(ctx context.Context) int {
	const sampleEntries, sampleBytes, sampleTime = 8, 16 << 10, time.Second
	if v.entrySize > 0 || v.pin == nil || v.failure != nil || v.isNew() {
		return v.entrySize
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()
	spec := relation.ScanSpec{Entries: relation.FullSpan(), Descending: true, Limit: sampleEntries}
	bytes, count := 1, 0
	if scan, err := v.reader.Engine.Read(ctx, v.found.request(spec, v.pin)); err == nil {
		for ; count < sampleEntries && bytes < sampleBytes && scan.Next(ctx); count++ {
			bytes += len(scan.Entry().Data)
		}
		_ = scan.Close() // the statement's own scan reports errors
	}
	v.entrySize = max(bytes/max(count, 1), 1)
	return v.entrySize
}
