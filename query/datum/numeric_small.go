package datum

import (
	"cmp"
	"encoding/binary"
	"math/bits"

	"github.com/cockroachdb/apd/v3"
)

// Most numerics have few digits. The functions of this file are fast paths that handle such small numerics in 64 bits.
// They return false for all others.

// smallDigits is how many digits a small numeric may have. It also limits the digits after the point.
const smallDigits = 18

var smallPowers = func() (p [smallDigits + 2]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

// smallCoeff returns the digits of d without its sign and point.
func smallCoeff(d *apd.Decimal) (n uint64, ok bool) {
	if d.Form != apd.Finite || d.Exponent > 0 || d.Exponent < -smallDigits || !d.Coeff.IsUint64() {
		return 0, false
	}
	n = d.Coeff.Uint64()
	return n, n < smallPowers[smallDigits]
}

// shiftSmall appends some zeros to n.
func shiftSmall(n uint64, zeros int) (shifted uint64, ok bool) {
	if zeros >= len(smallPowers) {
		return 0, false
	}
	high, low := bits.Mul64(n, smallPowers[zeros])
	return low, high == 0
}

// CompareSmall is CompareNumeric for small numerics.
func CompareSmall(a, b *apd.Decimal) (order int, ok bool) {
	x, okX := smallCoeff(a)
	y, okY := smallCoeff(b)
	if !okX || !okY || a.Negative != b.Negative {
		return 0, false
	}
	if a.Exponent != b.Exponent {
		scale := max(Scale(a), Scale(b))
		x, okX = shiftSmall(x, scale-Scale(a))
		y, okY = shiftSmall(y, scale-Scale(b))
	}
	if a.Negative {
		x, y = y, x
	}
	return cmp.Compare(x, y), okX && okY
}

// addSmall returns a+b, or a-b if subtract is true.
func addSmall(a, b *apd.Decimal, subtract bool) (sum *apd.Decimal, ok bool) {
	scale := max(Scale(a), Scale(b))
	x, okX := scaledSmall(a, scale)
	y, okY := scaledSmall(b, scale)
	if !okX || !okY {
		return nil, false
	}
	if subtract {
		y = -y
	}
	sum = &apd.Decimal{Negative: x+y < 0, Exponent: int32(-scale)}
	sum.Coeff.SetUint64(uint64(max(x+y, -x-y)))
	return sum, true
}

// scaledSmall returns d times 10^scale as an integer. d must have at most scale digits after its point.
func scaledSmall(d *apd.Decimal, scale int) (_ int64, ok bool) {
	n, small := smallCoeff(d)
	n, ok = shiftSmall(n, scale-Scale(d))
	ok = ok && small && n < smallPowers[smallDigits]
	if d.Negative {
		return -int64(n), ok
	}
	return int64(n), ok
}

// quotientSmall is quotient for a result whose digits fit into 64 bits.
func quotientSmall(a, b *apd.Decimal, scale int, round bool) (_ *apd.Decimal, ok bool) {
	x, okX := smallCoeff(a)
	y, okY := smallCoeff(b)
	zeros := Scale(b) - Scale(a) + scale
	x, ok = shiftSmall(x, max(zeros-smallDigits, 0))
	if !ok || !okX || !okY || zeros < 0 {
		return nil, false
	}
	high, low := bits.Mul64(x, smallPowers[min(zeros, smallDigits)])
	if high >= y {
		return nil, false
	}
	n, rest := bits.Div64(high, low, y)
	carry := uint64(0)
	if round && 2*rest >= y {
		n, carry = bits.Add64(n, 1, 0)
	}
	out := &apd.Decimal{Negative: a.Negative != b.Negative && n != 0, Exponent: int32(-scale)}
	out.Coeff.SetUint64(n)
	return out, carry == 0
}

// setSmallNumeric parses s into d. s consists of digits, with an optional minus sign and an optional point.
func setSmallNumeric(d *apd.Decimal, s string) bool {
	n, digits, point := uint64(0), 0, len(s)-1
	for i := range len(s) {
		switch c := s[i]; {
		case isDigit(c) && digits < smallDigits:
			n, digits = 10*n+uint64(c-'0'), digits+1
		case c == '.' && point == len(s)-1:
			point = i
		case c != '-' || i > 0:
			return false
		}
	}
	if digits == 0 {
		return false
	}
	*d = apd.Decimal{Negative: s[0] == '-' && n != 0, Exponent: int32(point + 1 - len(s))}
	d.Coeff.SetUint64(n)
	return true
}

// fitSmall is FitNumeric for a value that needs no rounding, and fits.
func fitSmall(d *apd.Decimal, precision, scale int) (out *apd.Decimal, ok bool) {
	n, ok := smallCoeff(d)
	if !ok || scale < Scale(d) {
		return nil, false
	}
	if n, ok = shiftSmall(n, scale-Scale(d)); !ok || n >= smallPowers[min(precision, smallDigits)] {
		return nil, false
	}
	if scale == Scale(d) {
		return d, true
	}
	out = &apd.Decimal{Negative: d.Negative, Exponent: int32(-scale)}
	out.Coeff.SetUint64(n)
	return out, true
}

// smallBaseDigits is baseDigits, with the digits at the end of buf.
func smallBaseDigits(buf *[5]uint16, d *apd.Decimal) (digits []uint16, weight int, ok bool) {
	n, ok := smallCoeff(d)
	fractional := (Scale(d) + 3) / 4
	if ok {
		n, ok = shiftSmall(n, 4*fractional-Scale(d))
	}
	if !ok || n == 0 {
		return nil, 0, ok
	}
	start, end := len(buf), len(buf)
	for ; n > 0; n /= 10000 {
		start--
		buf[start] = uint16(n % 10000)
	}
	for buf[end-1] == 0 {
		end--
	}
	return buf[start:end], len(buf) - start - fractional - 1, true
}

// parseSmallNumericBinary is like parseNumericBinary, but stores the result in d, which must be zero before the call.
func parseSmallNumericBinary(d *apd.Decimal, data []byte) bool {
	if len(data) < 8 {
		return false
	}
	be := binary.BigEndian
	count, weight := int(be.Uint16(data)), int(int16(be.Uint16(data[2:])))
	sign, scale := be.Uint16(data[4:]), int(be.Uint16(data[6:]))
	if count > 4 || len(data) != 8+2*count || sign&^numericNegative != 0 || scale > smallDigits {
		return false
	}
	n, last, ok := uint64(0), uint32(0), true // the digits are 10000*n + last
	for i := range count {
		n, last = 10000*n+uint64(last), uint32(be.Uint16(data[8+2*i:]))
		ok = ok && last <= 9999
	}
	switch zeros := 4*(weight+1-count) + scale; {
	case !ok || zeros < -3:
		return false
	case zeros < 0:
		n = n*smallPowers[4+zeros] + uint64(last/uint32(smallPowers[-zeros])) // 32 bits divide faster
	default:
		n, ok = shiftSmall(10000*n+uint64(last), zeros)
	}
	d.Negative, d.Exponent = sign == numericNegative && n != 0, int32(-scale)
	d.Coeff.SetUint64(n)
	return ok
}

// NumericSum adds up numerics. The zero value is the sum of none.
type NumericSum struct {
	small int64        // the sum of the small values whose scale equals the field scale
	scale int          // of the first value
	rest  *apd.Decimal // the sum of all other values; nil before the first value
}

// Add adds d to the sum.
func (s *NumericSum) Add(d *apd.Decimal) {
	n, small := smallCoeff(d)
	switch {
	case s.rest == nil:
		s.rest, s.scale = new(apd.Decimal).Set(d), Scale(d)
	case !small || Scale(d) != s.scale:
		s.rest = AddNumeric(s.rest, d)
	case d.Negative:
		s.small -= int64(n)
	default:
		s.small += int64(n)
	}
	if s.small > 1<<62 || s.small < -1<<62 {
		s.rest, s.small = s.Total(), 0
	}
}

// Total returns the sum, nil if nothing was added.
func (s *NumericSum) Total() *apd.Decimal {
	if s.small == 0 {
		return s.rest
	}
	return AddNumeric(s.rest, apd.New(s.small, int32(-s.scale)))
}
