package reading

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/rowcodec"
	"github.com/walle-log/walle/replication"
)

// historyScan is a scan that warns if the oldest entry of a key that it looks up is not version 1.
type historyScan struct {
	engine.Scanner
	view       *streamView
	descending bool
	keys       [][]byte
	oldest     map[string]int64 // the lowest version of each of them so far; math.MaxInt64 before the first
	refusal    error            // of a strict session; it ends the scan
}

// readsHistories reports whether a scan reads versions from the beginning of the stream.
func (v *streamView) readsHistories(spec relation.ScanSpec) bool {
	schema := v.found.desc.Schema
	version, versioned := schema.VersionIndex()
	return versioned && !schema.IsUnique() && (spec.Columns == nil || spec.Columns[DataColumn+version]) &&
		spec.Entries.From <= 1 && spec.AppendedAt.From == math.MinInt64
}

// MayLackHistories is relation.Log's.
func (v *streamView) MayLackHistories(spec relation.ScanSpec) bool {
	if v.pin == nil || v.failure != nil {
		return true
	}
	now, _ := v.reader.Catalog.Snapshot().StreamByID(v.found.desc.ID)
	return v.readsHistories(spec) && now.ExpiringKeys != state.On && (v.pin.First > 1 || now.Lost() != nil)
}

// watchHistories wraps a scan that reads the versions of some keys from the beginning of the stream.
func (v *streamView) watchHistories(scan engine.Scanner, spec relation.ScanSpec) engine.Scanner {
	r := v.found
	if !v.readsHistories(spec) {
		return scan
	}
	for _, wanted := range spec.Keys {
		if wanted.Column == r.rel.Key.Column && !wanted.Inferred {
			h := &historyScan{Scanner: scan, view: v, descending: spec.Descending, oldest: make(map[string]int64)}
			h.keys = StoredKeys(r.desc.Schema, wanted.Values)
			for _, key := range h.keys {
				h.oldest[string(key)] = math.MaxInt64
			}
			return h
		}
	}
	return scan
}

func (h *historyScan) Next(ctx context.Context) bool {
	if h.refusal == nil && h.Scanner.Next(ctx) {
		h.see(h.Entry())
		return h.refusal == nil
	}
	if h.descending && h.Err() == nil { // a reader that stops earlier wants only the latest entries
		for _, key := range h.keys {
			h.check(key)
		}
	}
	return false
}

func (h *historyScan) Ahead() []replication.Entry {
	entries := h.Scanner.Ahead()
	for i := range entries {
		h.see(&entries[i])
		if h.refusal != nil {
			return entries[:i]
		}
	}
	return entries
}

func (h *historyScan) Err() error { return cmp.Or(h.refusal, h.Scanner.Err()) }

func (h *historyScan) see(e *replication.Entry) {
	schema := h.view.found.desc.Schema
	key, _ := row.Field(e.Data, schema.Key-1)
	field, _ := row.Field(e.Data, schema.Version-1)
	if len(field) != 8 { // the row's decoder reports that
		return
	}
	if version := int64(binary.BigEndian.Uint64(field)); version < h.oldest[string(key)] {
		h.oldest[string(key)] = version
		if !h.descending {
			h.check(key)
		}
	}
}

// check warns of a key whose oldest entry has been seen, but only of one in each statement.
func (h *historyScan) check(key []byte) {
	r, first := h.view.found, h.oldest[string(key)]
	if h.refusal != nil || first == 1 || first == math.MaxInt64 || h.view.warnedHistory {
		return
	}
	if now, _ := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID); now.ExpiringKeys == state.On {
		return // r.desc is as old as the prepared statement
	}
	text := rowcodec.KeyText(&r.desc.Schema.Columns[r.desc.Schema.Key-1], key)
	h.refusal = r.reader.Hazards.Check(hazard.TrimmedHistory, pgerror.Newf(pgerrcode.Warning,
		"the first entries of a key of stream \"%s\" have been trimmed", r.desc.Name).
		WithDetail("Key %s begins at version %d.", text, first).
		WithHint("State that is computed from its entries lacks the earlier ones. "+
			"To read only what is kept, give entry_id a lower bound.").
		WithFact("first_version", first))
	if h.refusal == nil { // a refusal must come again: a scan that fails to list a subquery's keys leaves the error to its filter
		h.view.warnedHistory = true
	}
}
