package pgfront

import (
	"cmp"
	"context"
	"math"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// maxKeys is the most keys that are looked up at once. For more, a scan is seldom slower.
const maxKeys = 10_000

// HasIndex is relation.Indexed's. The index knows only committed entries of replicas, so local reads scan.
func (r *streamRelation) HasIndex(column int) bool {
	key, ok := r.desc.Schema.KeyIndex()
	return ok && column == dataColumn+key && r.session.server.cfg.Keys != nil && !r.session.settings.ReadsLocal()
}

// read opens the entries of req. If the reader wants only some keys, it leaves out the others.
func (r *streamRelation) read(ctx context.Context, req engine.ReadRequest,
	wanted []relation.IndexKey) (engine.Scanner, error) {
	cfg := &r.session.server.cfg
	for _, key := range wanted {
		if r.HasIndex(key.Column) && len(key.Values) <= maxKeys {
			stored := storedKeys(&r.rel.Columns[key.Column], key.Values)
			return cfg.Keys.Read(ctx, keys.Request{ReadRequest: req, Column: key.Column - dataColumn, Keys: stored})
		}
	}
	return cfg.Engine.Read(ctx, req)
}

// seekVersions cuts req to about the entries that have the wanted versions of its key.
func (r *streamRelation) seekVersions(ctx context.Context, req *engine.ReadRequest, spec relation.ScanSpec, p *pin) error {
	if spec.Versions == nil || len(spec.Keys) == 0 || !r.HasIndex(spec.Keys[0].Column) {
		return nil
	}
	key := r.rel.Key
	stored := storedKeys(&r.rel.Columns[key.Column], spec.Keys[0].Values)
	b, err := r.bounds(ctx)
	// A read that asks for trimmed entries fails, whatever their versions are.
	if err != nil || len(stored) != 1 || req.From != 0 && req.From < b.First || p != nil && p.First < b.First {
		return err
	}
	b.First, b.Commit = max(b.First, req.From), min(b.Commit, cmp.Or(req.To, b.Commit))
	h := keys.History{Stream: req.Stream, Config: req.Config, Key: stored[0],
		KeyColumn: key.Column - dataColumn, VersionColumn: key.Version - dataColumn}
	index := r.session.server.cfg.Keys
	if spec.Versions.To != math.MaxInt64 {
		at, err := index.Seek(ctx, h, spec.Versions.To, b)
		if err != nil {
			return err
		}
		if at.Through < b.Commit {
			req.To = max(at.Through, b.First)
		}
	}
	if spec.Versions.From > 1 {
		at, err := index.Seek(ctx, h, spec.Versions.From-1, b)
		if err != nil {
			return err
		}
		if at.After != 0 {
			req.From = at.After + 1
		}
	}
	return nil
}

// storedKeys returns the bytes of each value as a row would store them in column c. A value that c cannot have is left
// out, or becomes one that is not equal to it, whose rows the query's filter drops.
func storedKeys(c *relation.Column, values []query.Value) (stored [][]byte) {
	for _, v := range values {
		var key []byte
		var err error
		if c.Type == datum.NumericOID { // 1.5 is stored as 1.50
			v, err = datum.Fit(v, c.Type, c.Typmod(), false)
		}
		if err == nil && !v.IsNull() {
			if key, err = datum.AppendStored(nil, c.Type, v); err == nil {
				stored = append(stored, key)
			}
		}
	}
	return stored
}
