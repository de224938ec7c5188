package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Definition says how an index is derived from entries. This package knows no SQL, so the caller supplies a function
// that computes each entry's value.
type Definition struct {
	// Fingerprint must change with anything that changes the other fields or the evaluator's results. Files and
	// look-ups carry the fingerprint, so they never mix two definitions.
	Fingerprint segment.Fingerprint
	Summarized  int // as in segment.Segment
	// Sorted gives each segment a sorted list of its ranks. It needs summaries too.
	Sorted bool
	// NewEvaluator returns an evaluator for one goroutine. The evaluator is not used again once ctx has ended.
	NewEvaluator func(ctx context.Context) Evaluator
	// Plain says that an evaluation only decodes columns. It is then cheap enough for a look-up to evaluate the
	// newest entries itself (newest.go).
	Plain bool
	// InTurns makes the building of the index share the processor with other work (package turn). It returns the
	// context in which to build one part, and a function to call afterwards. If InTurns is nil, building does not
	// yield.
	InTurns func(context.Context) (_ context.Context, done func())

	column int // the key's column; 0 for other indexes
}

// Evaluator computes what an index keeps of an entry, and stores the result in v, which is zero before the call. An
// Evaluator must not retain the entry.
type Evaluator func(e *replication.Entry, v *segment.Value)

// Definer returns the definitions of a stream's indexes.
type Definer func(state.Desc) []Definition

// Define starts building the indexes that do not belong to keys. Only the first call has an effect.
func (x *Index) Define(define Definer) {
	x.defined.Do(func() {
		x.running.Go(func() { x.others.run(x.catalog.Snapshot, define, othersPause) })
	})
}

func defineKeys(d state.Desc) (list []Definition) {
	if column, keyed := d.Schema.KeyIndex(); keyed {
		list = append(list, keyDefinition(column))
	}
	for _, f := range FurtherOf(d.Schema) {
		if !slices.ContainsFunc(list, func(d Definition) bool { return d.Fingerprint == f.Fingerprint }) {
			list = append(list, f.definition())
		}
	}
	return list
}

func keyDefinition(column int) Definition {
	hash := func(e *replication.Entry, v *segment.Value) {
		v.Hash, v.HasHash = segment.HashOf(keyOf(e, column)), true
	}
	return Definition{column: column, Plain: true, NewEvaluator: func(context.Context) Evaluator { return hash }}
}

// keyOf returns the stored bytes of an entry's key. It returns nil if the entry is not a row with a key, which no
// writer should append.
func keyOf(e *replication.Entry, column int) []byte {
	key, err := row.Field(e.Data, column)
	if err != nil {
		return nil
	}
	return key
}
