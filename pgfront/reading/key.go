package reading

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
)

// HasIndex is relation.Indexed's. The index knows only committed entries of replicas, so local reads scan.
func (r *Stream) HasIndex(column int) bool {
	key := r.rel.Key
	return key != nil && column == key.Column && r.reader.Keys != nil && !r.reader.Settings.ReadsLocal()
}

// read opens the entries of req. If the reader wants only some keys or indexed values, it leaves out others.
func (r *Stream) read(ctx context.Context, req engine.ReadRequest,
	spec *relation.ScanSpec) (engine.Scanner, error) {
	node, lookup := r.reader.Node, keys.Request{ReadRequest: req}
	if r.looksUp(spec) {
		lookup = r.filtered(ctx, req, spec)
	}
	for _, key := range spec.Keys {
		if r.HasIndex(key.Column) && len(key.Values) <= index.MaxValues {
			lookup.Column, lookup.Keys = r.desc.Schema.Key-1, StoredKeys(r.desc.Schema, key.Values)
			if lookup.Keys == nil { // a Filter would then take any key
				lookup.Filter = nil
			}
			return node.Keys.Read(ctx, lookup)
		}
	}
	if lookup.Filter != nil {
		return node.Keys.Read(ctx, lookup)
	}
	return node.Engine.Read(ctx, req)
}

// seekVersions cuts req to about the entries that have the wanted versions of its key.
func (r *Stream) seekVersions(ctx context.Context, req *engine.ReadRequest, spec relation.ScanSpec) error {
	if spec.Versions == nil || len(spec.Keys) == 0 || !r.HasIndex(spec.Keys[0].Column) {
		return nil
	}
	stored := StoredKeys(r.desc.Schema, spec.Keys[0].Values)
	b := req.Pin.Bounds
	// A read that asks for trimmed entries fails, whatever their versions are.
	if len(stored) != 1 || (req.From != 0 && req.From < b.First) {
		return nil
	}
	b.First, b.Commit = max(b.First, req.From), min(b.Commit, cmp.Or(req.To, b.Commit))
	h := keys.History{Stream: req.Stream, Config: req.Config, Key: stored[0], Pin: req.Pin,
		KeyColumn: r.desc.Schema.Key - 1, VersionColumn: r.desc.Schema.Version - 1}
	index := r.reader.Keys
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

// StoredKeys returns the bytes of each value as a row would store them as its key. A value that no key can have is left
// out, or becomes one that is not equal to it, whose rows the query's filter drops.
func StoredKeys(schema *state.Schema, values []query.Value) [][]byte {
	return storedValues(&schema.Columns[schema.Key-1], values)
}

func storedValues(c *state.Column, values []query.Value) (stored [][]byte) {
	for _, v := range values {
		var key []byte
		var err error
		if datum.OID(c.Type) == datum.NumericOID { // 1.5 is stored as 1.50
			v, err = datum.Fit(v, datum.NumericOID, c.Typmod, false)
		}
		if err == nil && !v.IsNull() {
			if key, err = rowcodec.AppendValue([]byte{}, c, v); err == nil {
				stored = append(stored, key)
			}
		}
	}
	return stored
}

// WantedKeys returns values of a key, one of which each row has that a scan looks at. ok is false if the scan names no
// key. The rows are stored with one schema, and the scan was planned with another one, or the same.
func WantedKeys(stored, planned *state.Schema, spec *relation.ScanSpec) (wanted []state.KeyValue, ok bool) {
	if len(spec.Keys) > 0 {
		for _, key := range StoredKeys(planned, spec.Keys[0].Values) {
			wanted = append(wanted, state.KeyValue{Value: string(key)})
		}
		return wanted, true
	}
	if len(spec.Lookups) == 0 || !stored.Equal(planned) {
		return nil, false
	}
	for _, k := range planned.FurtherKeys() {
		if wanted, ok = wantedOf(k, planned, spec.Lookups); ok {
			return wanted, true
		}
	}
	return nil, false
}

// wantedOf is WantedKeys for one further key. The look-ups must give values for each of its columns.
func wantedOf(k state.FurtherKey, schema *state.Schema, lookups []relation.Lookup) (wanted []state.KeyValue, ok bool) {
	prefixes := [][]byte{nil} // of the key's values
	for i, position := range k.Columns {
		at := slices.IndexFunc(lookups, func(l relation.Lookup) bool {
			return l.Kind == relation.LookupEqual && l.Index.Column == DataColumn+schema.Visible(position-1)
		})
		isPadded := datum.OID(k.Column(i).Type) == datum.BPCharOID // so equal values differ in their bytes
		if at < 0 || isPadded || len(prefixes)*len(lookups[at].Values) > index.MaxValues {
			return nil, false
		}
		var longer [][]byte
		for _, value := range storedValues(k.Column(i), lookups[at].Values) {
			for _, prefix := range prefixes {
				b := row.NewBuilder(slices.Clone(prefix))
				b.Add(value)
				longer = append(longer, b.Bytes())
			}
		}
		prefixes = longer
	}
	for _, value := range prefixes {
		wanted = append(wanted, state.KeyValue{Further: k.Number, Value: string(value)})
	}
	return wanted, true
}
