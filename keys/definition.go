package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Definition says how an index is derived from entries. This package knows no SQL, so it gets a function.
type Definition struct {
	// Fingerprint must change with anything that changes the other fields or the evaluator's results. Files and
	// look-ups name it, so they never mix two definitions.
	Fingerprint segment.Fingerprint
	Summarized  int // as in segment.Segment
	// NewEvaluator returns an evaluator for one goroutine. It is not used again once ctx has ended.
	NewEvaluator func(ctx context.Context) Evaluator
	// Plain says that an evaluation only decodes columns, so that a look-up may do it for the newest entries.
	Plain bool
	// InTurns returns the context in which a part of the index is built, and a function to call afterwards. With nil,
	// building takes no turns.
	InTurns func(context.Context) (_ context.Context, done func())

	column int // of the key
}

// Evaluator sets v, which is zero, to what an index keeps of an entry. It must not use the entry afterwards.
type Evaluator func(e *replication.Entry, v *segment.Value)

// Definer returns the definitions of a stream's indexes.
type Definer func(state.Desc) []Definition

// Define begins to build the indexes other than keys. Only the first call counts.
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

// keyOf returns the stored bytes of an entry's key; nil if the entry is no row with a key, which no writer appends.
func keyOf(e *replication.Entry, column int) []byte {
	key, err := row.Field(e.Data, column)
	if err != nil {
		return nil
	}
	return key
}
