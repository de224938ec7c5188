package sequencer

import (
	"encoding/binary"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
)

// TryOnEmpty answers a dry run as the sequencer of an empty table would. It is for a table that a transaction has created
// and not yet committed, which has no sequencer. The rows must be well-formed.
func TryOnEmpty(schema *state.Schema, req Request) Result {
	t := emptyTable{schema: schema, req: &req, rows: make(map[state.KeyValue][]int, len(req.Rows))}
	result := Result{Versions: make([]int64, len(req.Rows))}
	for i := range req.Rows {
		var err error
		if result.Versions[i], err = t.add(i); err != nil {
			return Result{AppendResult: engine.AppendResult{Err: err}}
		}
	}
	return result
}

// emptyTable is a table that has only the accepted rows of one request.
type emptyTable struct {
	schema *state.Schema
	req    *Request
	rows   map[state.KeyValue][]int // the row of each version of a value
}

// add returns the version that a row gets, or 0 if it is skipped.
func (t *emptyTable) add(i int) (version int64, _ error) {
	data, mode := t.req.Rows[i], t.req.onConflict(i)
	values, given := t.schema.KeyValues(data), t.givenVersion(data)
	isUnique := func(v state.KeyValue) bool { return v.Further > 0 || t.schema.IsUnique() }
	for _, v := range values {
		isTarget := mode == SkipFurther(v.Further) || (mode == SkipSame && given == 0 && isUnique(v))
		if isTarget && t.rows[v] != nil {
			return 0, nil
		}
	}
	version = 1
	for _, v := range values {
		current := int64(len(t.rows[v]))
		refused := VersionError{Row: i, Current: current, Further: v.Further}
		if v.Further == 0 {
			version, refused.Given = current+1, given
		}
		switch repeats := refused.Given != 0 && given <= current; {
		case repeats && mode == SkipSame && t.schema.Repeats(t.req.Rows[t.rows[v][given-1]], data, t.req.given(i)):
			return 0, nil
		case repeats, current > 0 && isUnique(v):
			return 0, versionRefusal(engine.KindEntryExists, refused, v)
		case refused.Given > current+1:
			return 0, versionRefusal(engine.KindHole, refused, v)
		}
	}
	for _, v := range values {
		t.rows[v] = append(t.rows[v], i)
	}
	return version, nil
}

func versionRefusal(kind engine.Kind, refused VersionError, key state.KeyValue) error {
	refused.Key = []byte(key.Value)
	return &engine.Error{Op: "append", Kind: kind, Err: &refused}
}

// givenVersion returns 0 if a row leaves its version to the sequencer.
func (t *emptyTable) givenVersion(data []byte) int64 {
	column, versioned := t.schema.VersionIndex()
	if !versioned {
		return 0
	}
	field, _ := row.Field(data, column)
	return int64(binary.BigEndian.Uint64(field))
}

// Knows reports whether the rows were made after the last change of the given columns, and therefore with all of
// their checks.
func (p Planned) Knows(columns *state.Schema) bool { return p.after >= columns.ChangedAt() }
