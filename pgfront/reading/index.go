package reading

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// TakesLookups is relation.Searchable's. Indexes know only committed entries of replicas, so local reads scan.
func (r *Stream) TakesLookups() bool {
	node, settings := r.reader.Node, r.reader.Settings
	return node.Keys != nil && !settings.ReadsLocal() && settings.Get("enable_indexscan") == "on" &&
		node.Catalog.Snapshot().ClusterVersion() >= state.Version10
}

// looksUp reports whether a scan uses its look-ups.
func (r *Stream) looksUp(spec *relation.ScanSpec) bool {
	if spec.Lookups == nil && spec.Cutoff == nil || len(spec.Keys) > 0 && spec.KeyLeads(r.rel.Key) {
		return false
	}
	return r.TakesLookups() && !r.mustPassAll(spec)
}

// filtered returns a request for those entries of req that the indexes leave for a scan.
func (r *Stream) filtered(ctx context.Context, req engine.ReadRequest, spec *relation.ScanSpec) keys.Request {
	t := index.Translator{StoredKeys: func(values []query.Value) [][]byte { return StoredKeys(r.desc.Schema, values) }}
	t.KeyColumn, _ = r.desc.Schema.KeyIndex()
	t.During = func(times relation.Span) relation.Span {
		during := req
		if r.narrow(ctx, &during, times) != nil { // the scan has the same error if it needs those entries
			return relation.FullSpan()
		}
		return relation.Span{From: int64(during.From), To: cmp.Or(int64(during.To), math.MaxInt64)}
	}
	all := relation.Lookup{Parts: slices.Clip(spec.Lookups)}
	for _, key := range spec.Keys {
		all.Parts = append(all.Parts, relation.Lookup{Kind: relation.LookupKey, Values: key.Values})
	}
	filtered := keys.Request{ReadRequest: req, Filter: new(t.Filter(all))}
	if cutoff := spec.Cutoff; cutoff != nil {
		filtered.Cutoff = func() keys.Filter { return t.Filter(cutoff()) }
	}
	return filtered
}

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

// IndexBytes is relation.Searchable's.
func (r *Stream) IndexBytes(x *relation.Index) int64 {
	if built := r.reader.Keys; built != nil && x.Invalid == nil {
		return int64(built.Progress(r.desc.ID, segment.Fingerprint(x.Fingerprint)).Bytes)
	}
	return 0
}
