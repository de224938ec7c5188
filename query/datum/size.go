package datum

// Size returns how many bytes PostgreSQL would use for a value in memory. For a type of variable length, that includes
// a header of 4 bytes. ok is false for records.
func Size(typ OID, v Value) (n int, ok bool) {
	t := TypeInfo(typ)
	switch {
	case t != nil && t.Len > 0:
		return int(t.Len), true
	case typ == UnknownOID || typ == CstringOID:
		return len(v.Str()) + 1, true // ends with a zero
	case IsNetwork(typ):
		return 6 + v.Inet().Addr().BitLen()/8, true
	case v.kind == KindString:
		return 4 + len(v.Str()), true
	case v.kind == KindNumeric:
		return numericSize(v), true
	case v.kind == KindArray:
		return arraySize(v.Array())
	case v.kind == KindJSON:
		return jsonSize(v.JSON()), true
	}
	return 0, false
}

// numericSize returns PostgreSQL's size of a numeric. That is 2 bytes for every 4 digits, plus the headers. The second
// header has 2 bytes, or 4 for a very long number.
func numericSize(v Value) int {
	d := v.Numeric()
	if d.Form != 0 {
		return 6
	}
	digits, weight := baseDigits(d)
	size := 6 + 2*len(digits)
	if Scale(d) > 63 || weight > 63 || weight < -64 {
		size += 2
	}
	return size
}

func arraySize(a *Array) (n int, ok bool) {
	header, nulls := 16+8*len(a.Dims), false
	alignment := 1
	if t := TypeInfo(a.Elem); t != nil {
		alignment = map[byte]int{'c': 1, 's': 2, 'i': 4, 'd': 8}[t.Align]
	}
	for _, e := range a.Elems {
		if e.IsNull() {
			nulls = true
			continue
		}
		size, ok := Size(a.Elem, e)
		if !ok {
			return 0, false
		}
		n = align(n+size, alignment)
	}
	if nulls {
		header += (len(a.Elems) + 7) / 8
	}
	return align(header, 8) + n, true
}

func align(n, to int) int { return (n + to - 1) / to * to }

// jsonSize returns PostgreSQL's size of a jsonb. A scalar is stored as an array of one element.
func jsonSize(j *JSON) int {
	if j.Kind != JSONObject && j.Kind != JSONArray {
		j = &JSON{Kind: JSONArray, Elems: []*JSON{j}}
	}
	return 4 + jsonContainerSize(j, 0)
}

// jsonContainerSize computes the size of an array or object, which has 4 bytes for each key and element before their
// contents. The parameter at is the container's offset, which matters because numbers and containers are aligned.
func jsonContainerSize(j *JSON, at int) int {
	n := align(at, 4) + 4 + 4*len(j.Keys) + 4*len(j.Elems)
	for _, k := range j.Keys {
		n += len(k)
	}
	for _, e := range j.Elems {
		switch e.Kind {
		case JSONString:
			n += len(e.Text)
		case JSONNumber:
			n = align(n, 4) + numericSize(Numeric(e.Number))
		case JSONObject, JSONArray:
			n = jsonContainerSize(e, n)
		}
	}
	return n
}
