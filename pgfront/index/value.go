package index

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/datum"
)

// revision is part of every fingerprint. Raise it if a stored value gets another hash or rank.
const revision = 1

// rankedTypes have ranks and hashes.
var rankedTypes = []datum.OID{datum.BoolOID, datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.Float4OID, datum.Float8OID,
	datum.NumericOID, datum.TextOID, datum.VarcharOID, datum.BPCharOID, datum.ByteaOID, datum.UUIDOID, datum.DateOID,
	datum.TimeOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID, datum.InetOID}

func hasRanks(t datum.OID) bool { return slices.Contains(rankedTypes, t) }

func hasHashes(t datum.OID) bool {
	return hasRanks(t) || t == datum.JSONBOID || hasRanks(datum.ElemType(t))
}

// hasher gives equal values the same hash, such as 1.0 and 1.00.
type hasher struct{ key []byte }

func (h *hasher) hash(t datum.OID, v datum.Value) segment.Hash {
	if v.Kind() == datum.KindString && t != datum.BPCharOID { // it may be long
		return segment.HashOf(v.Bytes())
	}
	h.key = datum.AppendKey(h.key[:0], t, v)
	return segment.HashOf(h.key)
}

// rankOf returns the rank of a value that is not null. That of a text is its first 32 bytes.
func rankOf(t datum.OID, v datum.Value) (r segment.Rank) {
	switch v.Kind() {
	case datum.KindString:
		text := v.Str()
		if t == datum.BPCharOID {
			text = strings.TrimRight(text, " ")
		}
		var prefix [8 * len(r)]byte
		copy(prefix[:], text)
		for i := range r {
			r[i] = binary.BigEndian.Uint64(prefix[8*i:])
		}
	case datum.KindFloat:
		r[0] = rankOfFloat(v.Float())
	case datum.KindNumeric:
		r[0] = rankOfFloat(nearestFloat(v.Numeric()))
	case datum.KindInterval:
		days, micros := v.Interval().Span()
		r[0], r[1] = uint64(days)^signBit, uint64(micros)
	default:
		r[0] = uint64(v.Int()) ^ signBit
	}
	return r
}

const signBit = 1 << 63

func rankOfFloat(f float64) uint64 {
	switch {
	case math.IsNaN(f): // above all numbers
		return math.MaxUint64
	case f < 0:
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | signBit // -0 is 0
}

// nearestFloat rounds correctly, so it keeps the order of numbers, and does not depend on their scales.
func nearestFloat(d *apd.Decimal) float64 {
	const exactBits, exactPower = 53, 22
	if d.Form == apd.Finite && d.Coeff.BitLen() <= exactBits && -exactPower <= d.Exponent && d.Exponent <= 0 {
		return float64(d.Sign()) * float64(d.Coeff.Uint64()) / math.Pow10(int(-d.Exponent))
	}
	f, _ := strconv.ParseFloat(datum.FormatNumeric(d), 64) // beyond its range, that is an infinity
	return f
}
