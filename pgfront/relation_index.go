package pgfront

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// openIndexes has the node build its indexes. They take their turns in the name of no role.
func openIndexes(s *Server) *index.Registry {
	c := &s.cfg
	r := index.NewRegistry(index.Config{Catalog: c.Catalog, Keys: c.Keys, Peers: c.Peers, Memory: s.memory, Node: c.Node,
		Release: c.Version, Describe: streamDesc, SetHeader: setHeader})
	if c.Keys != nil {
		c.Keys.Define(r.Definitions, func() *turn.Taker { return s.turns.NewTaker(0) })
	}
	return r
}

// TakesLookups is relation.Searchable's. Indexes know only committed entries of replicas, so local reads scan.
func (r *streamRelation) TakesLookups() bool {
	cfg, settings := &r.session.server.cfg, &r.session.settings
	return cfg.Keys != nil && !settings.ReadsLocal() && settings.Get("enable_indexscan") == "on" &&
		cfg.Catalog.Snapshot().ClusterVersion() >= state.Version10
}

// looksUp reports whether a scan uses its look-ups.
func (r *streamRelation) looksUp(spec *relation.ScanSpec) bool {
	if spec.Lookups == nil && spec.Cutoff == nil || len(spec.Keys) > 0 && spec.KeyLeads(r.rel.Key) {
		return false
	}
	return r.TakesLookups() && !r.mustPassAll(spec)
}

// lookUp opens those entries of req that the indexes leave for a scan.
func (r *streamRelation) lookUp(ctx context.Context, req engine.ReadRequest, spec *relation.ScanSpec) (engine.Scanner, error) {
	t := index.Translator{StoredKeys: func(values []query.Value) [][]byte { return storedKeys(r.desc.Schema, values) }}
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
	return r.session.server.cfg.Keys.Read(ctx, filtered)
}

// IndexBytes is relation.Searchable's.
func (r *streamRelation) IndexBytes(x *relation.Index) int64 {
	if built := r.session.server.cfg.Keys; built != nil && x.Invalid == nil {
		return int64(built.Progress(r.desc.ID, segment.Fingerprint(x.Fingerprint)).Bytes)
	}
	return 0
}

// restorableIndexes returns those indexes of a backup that the restored stream can have, and warns of the others. The
// entries matter more than an index, so none fails a restore.
func restorableIndexes(ctx context.Context, s *session, schema *state.Schema, saved state.Indexes) (list state.Indexes) {
	for _, x := range saved {
		if !x.Fits(schema) { // at the time to which the stream is restored
			continue
		}
		err := s.server.cfg.Catalog.Versions.Requires(ctx, state.Version10, "An index")
		if err == nil {
			err = s.server.cluster.Indexes.Check(ctx, schema, x)
		}
		if err != nil {
			s.out.notice("WARNING", pgerror.Newf(pgerrcode.Warning, "index \"%s\" is not restored", x.Name).
				WithDetail("%v", err).WithHint("Create it again with CREATE INDEX."))
			continue
		}
		list = append(list, x)
	}
	return list
}
