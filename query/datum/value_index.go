package datum

// HashCompatible reports whether a value of type l and an equal value of type r have the same hash key (see AppendKey).
func HashCompatible(l, r OID) bool {
	if l == r {
		return Comparable(l)
	}
	if IsInteger(l) && IsInteger(r) {
		return true
	}
	text := func(t OID) bool { return t == TextOID || t == VarcharOID || t == NameOID }
	return text(l) && text(r)
}

// ValueIndex finds the position of a value in a list of one type. It compares with the type's =, and finds the first
// of several equal values.
type ValueIndex struct {
	t       OID
	numbers map[int64]int
	others  map[string]int
	Null    bool // the list has a null, which is never found
	buf     []byte
}

// NewValueIndex makes an index of a list of values of type t.
func NewValueIndex(t OID, list []Value) *ValueIndex {
	x := &ValueIndex{t: t, numbers: map[int64]int{}, others: map[string]int{}}
	for i, v := range list {
		switch _, have := x.Find(v); {
		case v.IsNull():
			x.Null = true
		case have:
		case isPlain(v):
			x.numbers[v.Int()] = i
		default:
			x.others[x.key(v)] = i
		}
	}
	return x
}

// Find returns the position of v in the list. v may have a different type than the list, if the two types are
// HashCompatible.
func (x *ValueIndex) Find(v Value) (place int, ok bool) {
	switch {
	case v.IsNull():
	case isPlain(v):
		place, ok = x.numbers[v.Int()]
	case x.isText(v):
		place, ok = x.others[v.Str()]
	default:
		x.buf = AppendKey(x.buf[:0], x.t, v)
		place, ok = x.others[string(x.buf)]
	}
	return place, ok
}

func (x *ValueIndex) key(v Value) string {
	if x.isText(v) {
		return v.Str()
	}
	return string(AppendKey(nil, x.t, v))
}

// isPlain reports whether v is an integer, a time or a boolean. Two values of one such type are equal exactly if their
// Int() is equal.
func isPlain(v Value) bool {
	return v.Kind() == KindInt || v.Kind() == KindTime || v.Kind() == KindBool
}

// isText reports whether v is a string whose equality is that of its bytes.
func (x *ValueIndex) isText(v Value) bool {
	return v.Kind() == KindString && x.t != BPCharOID
}
