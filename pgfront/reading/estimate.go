package reading

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/query/relation"
)

// Candidates implements relation.Log. It ignores errors, which the scan will report.
func (v *streamView) Candidates(ctx context.Context, spec relation.ScanSpec, spans []relation.Span) (count int64) {
	r := v.found
	req, asked := v.keptOf(ctx, spec, spans)
	if len(asked) == 0 {
		return 0
	}
	for _, span := range asked {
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

// keptOf returns the entries that a scan of the given spans would read without any index, and a request for the
// smallest range that contains them. After an error it returns no entries.
func (v *streamView) keptOf(ctx context.Context, spec relation.ScanSpec, spans []relation.Span) (req engine.ReadRequest, _ relation.Spans) {
	if v.pin == nil || v.failure != nil {
		return req, nil
	}
	kept := relation.Span{From: int64(v.pin.First), To: int64(v.pin.Commit)}
	asked := relation.Union(slices.Clone(spans)...).Intersect(relation.Spans{kept})
	spec.Entries = asked.Hull()
	req = v.found.request(spec, v.pin)
	if len(asked) == 0 || v.found.narrow(ctx, &req, spec.AppendedAt) != nil {
		return req, nil
	}
	return req, asked.Intersect(relation.Spans{{From: int64(req.From), To: cmp.Or(int64(req.To), kept.To)}})
}

// Reach implements relation.Log. It ignores errors, which the scan will report.
func (v *streamView) Reach(ctx context.Context, spec relation.ScanSpec, spans []relation.Span, first relation.First) relation.Reach {
	r := v.found
	req, asked := v.keptOf(ctx, spec, spans)
	if len(asked) != 1 || !r.looksUp(&spec) {
		return nil
	}
	ranks, ok := r.reader.Keys.Reach(ctx, r.filtered(ctx, req, &spec), v.pin.Bounds, keys.First{
		Index: segment.Fingerprint(first.Index.Fingerprint), Count: first.Count, Greatest: first.Greatest, NullsFirst: first.NullsFirst,
		Filtered: first.Filtered})
	if !ok {
		return nil
	}
	return &index.Reach{Type: first.Index.Type, Ranks: ranks}
}

// EntrySize implements relation.Log. It returns the mean size of the last few entries, which it measures once for each
// planned statement.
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
