package index

import (
	"slices"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/datum"
)

// revision is part of every fingerprint. Raise it whenever a change of the code gives a stored value a different hash
// or rank.
const revision = 2

// scalarTypes can be indexed with any method.
var scalarTypes = []datum.OID{datum.BoolOID, datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.Float4OID, datum.Float8OID,
	datum.NumericOID, datum.TextOID, datum.VarcharOID, datum.BPCharOID, datum.ByteaOID, datum.UUIDOID, datum.DateOID,
	datum.TimeOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID, datum.InetOID}

func isScalar(t datum.OID) bool { return slices.Contains(scalarTypes, t) }

// isIndexable reports whether the values of a type have hashes and ranks.
func isIndexable(t datum.OID) bool {
	return isScalar(t) || t == datum.JSONBOID || isScalar(datum.ElemType(t))
}

// hasher computes hashes of values. Equal values, such as 1.0 and 1.00, get the same hash.
type hasher struct{ key []byte }

func (h *hasher) hash(t datum.OID, v datum.Value) segment.Hash {
	if v.Kind() == datum.KindString && t != datum.BPCharOID { // the string may be long
		return segment.HashOf(v.Bytes())
	}
	h.key = datum.AppendKey(h.key[:0], t, v)
	return segment.HashOf(h.key)
}
