package keys

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Further is the index of a further key, which is an additional unique key of a table. It is built and searched like
// the index of the stream's own key, but has no record for a row with a null in the key.
type Further struct {
	state.FurtherKey
	Fingerprint segment.Fingerprint
}

// FurtherOf returns the indexes of a table's further keys.
func FurtherOf(schema *state.Schema) (list []*Further) {
	for _, k := range schema.FurtherKeys() {
		list = append(list, &Further{k, segment.FurtherKey(k.Sum())})
	}
	return list
}

func (f *Further) definition() Definition {
	return Definition{Fingerprint: f.Fingerprint, Plain: true, NewEvaluator: func(context.Context) Evaluator {
		var value []byte
		return func(e *replication.Entry, v *segment.Value) {
			value = f.Value(e.Data, value)
			v.Hash, v.HasHash = segment.HashOf(value), value != nil
		}
	}}
}
