package index

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/datum"
)

// rankOf returns the rank of a value that is not null. A rank is a sort key of fixed size: a greater value never has a
// lower rank, but different values may share one. The rank of a text is its first 32 bytes. The rank of an array is
// derived from its first element.
func rankOf(t datum.OID, v datum.Value) (r segment.Rank) {
	switch v.Kind() {
	case datum.KindString:
		text := v.Bytes()
		if t == datum.BPCharOID {
			text = text[:len(strings.TrimRight(v.Str(), " "))]
		}
		return segment.RankOf(text)
	case datum.KindFloat:
		r[0] = rankOfFloat(v.Float())
	case datum.KindNumeric:
		return rankOfNumeric(v.Numeric())
	case datum.KindInterval:
		days, micros := v.Interval().Span()
		r[0], r[1] = uint64(days)^signBit, uint64(micros)
	case datum.KindArray:
		return rankOfArray(v.Array())
	case datum.KindJSON:
		return rankOfJSON(v.JSON())
	default:
		r[0] = uint64(v.Int()) ^ signBit
	}
	return r
}

// isUnshared reports whether only one value of the type t can have the rank r. Several values may share a rank that
// fills all its bytes, because such a rank may have been truncated. Values of bytea and inet may share a rank too,
// because their bytes may end with zeros, and the rank of a shorter value is padded with zeros.
func isUnshared(t datum.OID, r segment.Rank) bool {
	return isScalar(t) && t != datum.ByteaOID && t != datum.InetOID && r.Bytes()[segment.RankBytes-1] == 0
}

const signBit = 1 << 63

func rankOfFloat(f float64) uint64 {
	switch {
	case math.IsNaN(f): // NaN sorts above all numbers
		return math.MaxUint64
	case f < 0:
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | signBit // -0 gets the same rank as 0
}

// rankOfNumeric does not depend on the number's scale. A digit takes 4 bits, and is never written as 0:
//
//	| class 4 | weight 20 | 1 + the first digit 4 | … | 1 + the last digit that is not 0 4 |
//
// The weight is the position of the first digit. A negative number has its weight and its digits inverted, and ends with
// 15, because any further digit would make it smaller.
func rankOfNumeric(d *apd.Decimal) segment.Rank {
	const (
		minusInfinity, negative, zero, positive, infinity, nan = 0, 1, 2, 3, 4, 5

		classShift, weightShift, weights = 60, 40, 1 << 20
		firstDigit, places               = 6, 2 * segment.RankBytes // in units of 4 bits
	)
	switch {
	case d.Form == apd.Infinite && d.Negative:
		return segment.Rank{minusInfinity << classShift}
	case d.Form == apd.Infinite:
		return segment.Rank{infinity << classShift}
	case d.Form != apd.Finite:
		return segment.Rank{nan << classShift}
	case d.IsZero():
		return segment.Rank{zero << classShift}
	}
	digits := make([]byte, 0, 24)
	if d.Coeff.IsUint64() {
		digits = strconv.AppendUint(digits, d.Coeff.Uint64(), 10)
	} else {
		digits = append(digits, d.Coeff.String()...)
	}
	weight := uint64(weights/2 + len(digits) + int(d.Exponent))
	for digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	r := segment.Rank{positive<<classShift | weight<<weightShift}
	if d.Negative {
		r[0] = negative<<classShift | (weights-1-weight)<<weightShift
	}
	for i := range min(len(digits)+1, places-firstDigit) {
		var digit byte
		switch {
		case i < len(digits) && d.Negative:
			digit = 1 + '9' - digits[i]
		case i < len(digits):
			digit = 1 + digits[i] - '0'
		case d.Negative:
			digit = 15
		}
		place := firstDigit + i
		r[place/16] |= uint64(digit) << (60 - place%16*4)
	}
	return r
}

func rankOfArray(a *datum.Array) segment.Rank {
	switch {
	case len(a.Elems) == 0:
		return segment.Rank{}
	case a.Elems[0].IsNull():
		return inClass(2, segment.Rank{})
	}
	return inClass(1, rankOf(a.Elem, a.Elems[0]))
}

// jsonOrder is the order of the kinds of jsonb.
var jsonOrder = []datum.JSONKind{datum.JSONNull, datum.JSONString, datum.JSONNumber, datum.JSONBool, datum.JSONArray, datum.JSONObject}

// rankOfJSON returns the rank of a jsonb value. The rank of a scalar depends on its value, but the rank of an array or
// an object depends only on its length.
func rankOfJSON(j *datum.JSON) segment.Rank {
	within := segment.Rank{uint64(len(j.Elems))}
	switch {
	case j.Kind == datum.JSONArray && len(j.Elems) == 0: // PostgreSQL sorts an empty array before all other values
		return segment.Rank{}
	case j.Kind == datum.JSONString:
		within = rankOf(datum.TextOID, datum.String(j.Text))
	case j.Kind == datum.JSONNumber:
		within = rankOfNumeric(j.Number)
	case j.Kind == datum.JSONBool:
		within = rankOf(datum.BoolOID, datum.Bool(j.Bool))
	}
	return inClass(byte(1+slices.Index(jsonOrder, j.Kind)), within)
}

// inClass puts a class byte in front of a rank. The rank loses its last byte to make room.
func inClass(class byte, r segment.Rank) segment.Rank {
	all := r.Bytes()
	copy(all[1:], all[:])
	all[0] = class
	return segment.RankOf(all[:])
}
