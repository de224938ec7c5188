package row

// Set is a set of the fields of a row, with one bit for each field. SetOf never returns the zero value.
type Set string

// SetOf returns the set of some fields, counted from 0.
func SetOf(fields ...int) Set {
	bits := make([]byte, 1, 8)
	for _, n := range fields {
		for len(bits) <= n/8 {
			bits = append(bits, 0)
		}
		bits[n/8] |= 1 << (n % 8)
	}
	return Set(bits)
}

// Has reports whether field n is in s.
func (s Set) Has(n int) bool { return n/8 < len(s) && s[n/8]&(1<<(n%8)) != 0 }
