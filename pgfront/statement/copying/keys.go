package copying

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/keycheck"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/sequencer"
)

// copyKeys finds the conflicts of a COPY that is too large for one group, before any of its rows is appended. A dry run
// compares each chunk with the stream, and package keycheck compares the chunks with each other.
type copyKeys struct {
	session *session.Session
	bulk    *session.Bulk
	spool   *copySpool
}

// mayConflict reports whether the sequencer can refuse a group because of its keys or versions. Unlike a failure, such a
// conflict does not stop the session's later appends.
func (p *Plan) mayConflict(desc *state.Desc) bool {
	return desc.Schema.HasUniqueKey() || p.given.HasVersion()
}

// check returns the error that one of the groups would get, unless another session appends meanwhile.
func (k copyKeys) check(ctx context.Context) error {
	desc, check := k.bulk.Desc(), keycheck.New(k.spool.file)
	last, err := k.session.Cluster().Engine.ReadPoint(ctx, desc.ID, desc.Config)
	if err != nil {
		return desc.Ref().Named(err)
	}
	var row int64
	for _, chunk := range k.spool.chunks {
		payloads, err := k.spool.read(chunk)
		if err != nil {
			return err
		}
		given, stored := takeVersions(desc.Schema, payloads), make([]int64, len(payloads))
		if last != 0 {
			if err := k.findStored(ctx, payloads, stored); err != nil {
				return err
			}
		}
		for i, data := range payloads {
			if err := noteKeys(check, desc.Schema.KeyValues(data), row, given[i], stored[i]); err != nil {
				return explainSpool(err)
			}
			row++
		}
	}
	conflict, err := check.First(ctx)
	if conflict == nil {
		return err
	}
	return k.explain(conflict)
}

// takeVersions returns the explicit version of each row. In a stream with several versions per key, it also clears
// those versions in the rows, so that each row asks for the next version. Otherwise the dry run, which does not know
// the earlier chunks, would see a gap.
func takeVersions(schema *state.Schema, payloads [][]byte) []int64 {
	given := make([]int64, len(payloads))
	for i, data := range payloads {
		given[i] = session.VersionOf(schema, data)
		if schema.HasHistories() {
			binary.BigEndian.PutUint64(session.FieldOf(data, schema.Version-1), 0)
		}
	}
	return given
}

// findStored fails if a unique key of the rows already exists in the stream. For the first row of each key, it sets
// stored[i] to the key's current version in the stream.
func (k copyKeys) findStored(ctx context.Context, payloads [][]byte, stored []int64) error {
	r, err := k.bulk.Try(ctx, payloads)
	for i, version := range r.Versions {
		stored[i] = version - 1
	}
	return err
}

func noteKeys(check *keycheck.Check, keys []state.KeyValue, row, version, stored int64) error {
	for _, key := range keys {
		if key.Further != 0 { // the stream's own key comes first
			version, stored = 1, 0
		}
		if err := check.Add(key, row, version, stored); err != nil {
			return err
		}
	}
	return nil
}

// explain returns the error that the sequencer would return for a conflict.
func (k copyKeys) explain(c *keycheck.Conflict) error {
	data, err := k.spool.row(int(c.Row))
	if err != nil {
		return err
	}
	desc, kind := k.bulk.Desc(), engine.KindEntryExists
	if c.Version > c.Next {
		kind = engine.KindHole
	}
	keys := desc.Schema.KeyValues(data)
	key := keys[slices.IndexFunc(keys, func(key state.KeyValue) bool { return key.Further == c.Further })]
	refusal := &sequencer.VersionError{Further: c.Further, Key: []byte(key.Value), Given: c.Version, Current: c.Stored}
	told := *k.session.Node().Explain(k.session.Node().ExplainSequencer(desc, &engine.Error{Kind: kind, Err: refusal}))
	told.Context = fmt.Sprintf("COPY %s, row %d", desc.Name, c.Row+1)
	return &told
}
