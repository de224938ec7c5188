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

// HasIndex implements relation.Indexed. The index covers only the committed entries of replicas, so local reads
// cannot use it.
func (r *Stream) HasIndex(column int) bool {
	key := r.rel.Key
	return key != nil && column == key.Column && r.reader.Keys != nil && !r.reader.Settings.ReadsLocal()
}

// read opens a scan of the entries of req. If spec asks for particular keys or indexed values, the scan uses indexes
// to skip other entries.
func (r *Stream) read(ctx context.Context, req engine.ReadRequest,
	spec *relation.ScanSpec) (engine.Scanner, error) {
	node, lookup := r.reader.Node, keys.Request{ReadRequest: req}
	if r.looksUp(spec) {
		lookup = r.filtered(ctx, req, spec)
	}
	for _, key := range spec.Keys {
		if r.HasIndex(key.Column) && len(key.Values) <= index.MaxValues {
			lookup.Column, lookup.Keys = r.desc.Schema.Key-1, StoredKeys(r.desc.Schema, key.Values)
			if lookup.Keys == nil { // no key can match, but a Filter would treat nil as any key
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

// seekVersions narrows req to roughly the range of entries that hold the wanted versions of its key.
func (r *Stream) seekVersions(ctx context.Context, req *engine.ReadRequest, spec relation.ScanSpec) error {
	if spec.Versions == nil || len(spec.Keys) == 0 || !r.HasIndex(spec.Keys[0].Column) {
		return nil
	}
	stored := StoredKeys(r.desc.Schema, spec.Keys[0].Values)
	b := req.Pin.Bounds
	// A read that asks for trimmed entries must fail whatever their versions are, so it is not narrowed.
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

// StoredKeys encodes each value as a row would store it in the key column. A value that the column cannot hold is
// either omitted or converted to a different value. In the second case, the query's filter drops the wrong matches.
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

// WantedKeys returns the key values to which a scan is restricted. ok is false if the scan is not restricted to a key.
// The first schema is the one with which the rows are stored, and the second is the one with which the scan was
// planned. The two may differ.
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

// wantedOf is WantedKeys for one further key (a unique key other than the stream's main key). The look-ups must give
// values for all of its columns.
func wantedOf(k state.FurtherKey, schema *state.Schema, lookups []relation.Lookup) (wanted []state.KeyValue, ok bool) {
	prefixes := [][]byte{nil} // the encoded prefixes of the key's values
	for i, position := range k.Columns {
		at := slices.IndexFunc(lookups, func(l relation.Lookup) bool {
			return l.Kind == relation.LookupEqual && l.Index.Column == DataColumn+schema.Visible(position-1)
		})
		isPadded := datum.OID(k.Column(i).Type) == datum.BPCharOID // equal char(n) values may differ in their bytes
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
