package pgfront

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/replication"
)

// Expected versions guard a key's whole history, and a trim takes away its beginning. That does no harm if each event
// has the key's whole state, so the two are allowed together, with warnings: for the owner (package admin), for a
// session that gives a version (advisor), and here for one that reads a history without its beginning.
// The option expiring_keys turns all three off.

// checkTrimmedVersions finds the hazard of a row that gives a version. A retention that cannot trim anything yet has done
// no harm, and a refusal would stop all running programs as soon as it is deployed. So until then a session is only warned.
func checkTrimmedVersions(s *session, once *hazard.Once, id replication.StreamID) error {
	d, _ := s.server.cfg.Catalog.Snapshot().StreamByID(id)
	if d.ExpiringKeys == state.On {
		return nil
	}
	switch expiry := s.server.cluster.Health.Expiries.Of(s.life.running(), d); {
	case expiry.Begun:
		return once.Check(s.hazards, hazard.TrimmedVersions, errVersionsForgotten(d.Name))
	case d.CutsHistories() && !slices.Contains(s.warnedOfExpiry, id):
		s.warnedOfExpiry = append(s.warnedOfExpiry, id)
		s.hazards.Warn(hazard.TrimmedVersions, pgerror.Newf(pgerrcode.Warning,
			"expected versions will not stay reliable in stream \"%s\", which has a retention", d.Name).
			WithDetail("%s", expiry.Consequence()).WithHint(hintExpiringKeys))
	}
	return nil
}

const hintExpiringKeys = "If keys may expire, give the stream the option expiring_keys = true. " +
	"Otherwise keep histories in a stream without retention."

func errVersionsForgotten(stream string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "expected versions are not reliable in stream \"%s\", which is trimmed", stream).
		WithDetail("A key may have lost its first entries. One that has lost all starts again at version 1.").
		WithHint(hintExpiringKeys + " To append each id once, declare it as PRIMARY KEY.")
}

// historyScan is a scan that warns if the oldest entry of a key that it looks up is not version 1.
type historyScan struct {
	engine.Scanner
	stream     *streamRelation
	descending bool
	keys       [][]byte
	oldest     map[string]int64 // the lowest version of each of them so far; math.MaxInt64 before the first
	refusal    error            // of a strict session; it ends the scan
}

// watchHistories wraps a scan that reads the versions of some keys from the beginning of the stream.
func (r *streamRelation) watchHistories(scan engine.Scanner, spec relation.ScanSpec) engine.Scanner {
	version, versioned := r.desc.Schema.VersionIndex()
	if !versioned || r.desc.Schema.IsUnique() || spec.Columns != nil && !spec.Columns[dataColumn+version] ||
		spec.Entries.From > 1 || spec.AppendedAt.From != math.MinInt64 {
		return scan
	}
	for _, wanted := range spec.Keys {
		if wanted.Column == r.rel.Key.Column && !wanted.Inferred {
			h := &historyScan{Scanner: scan, stream: r, descending: spec.Descending, oldest: make(map[string]int64)}
			h.keys = storedKeys(r.desc.Schema, wanted.Values)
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
	schema := h.stream.desc.Schema
	key, field := fieldOf(e.Data, schema.Key-1), fieldOf(e.Data, schema.Version-1)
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
	r, first := h.stream, h.oldest[string(key)]
	if h.refusal != nil || first == 1 || first == math.MaxInt64 || r.warnedAt.Equal(r.session.tx.statementAt) {
		return
	}
	if now, _ := r.session.server.cfg.Catalog.Snapshot().StreamByID(r.desc.ID); now.ExpiringKeys == state.On {
		return // r.desc is as old as the prepared statement
	}
	text := keyText(&r.desc.Schema.Columns[r.desc.Schema.Key-1], key)
	h.refusal = r.session.hazards.Check(hazard.TrimmedHistory, pgerror.Newf(pgerrcode.Warning,
		"the first entries of a key of stream \"%s\" have been trimmed", r.desc.Name).
		WithDetail("Key %s begins at version %d.", text, first).
		WithHint("State that is computed from its entries lacks the earlier ones. "+
			"To read only what is kept, give entry_id a lower bound.").
		WithFact("first_version", first))
	if h.refusal == nil { // a refusal must come again: a scan that fails to list a subquery's keys leaves the error to its filter
		r.warnedAt = r.session.tx.statementAt
	}
}
