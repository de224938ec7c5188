package overload

import "github.com/walle-log/walle/query/datum"

// resolved holds the concrete types that replace the polymorphic ones in one call.
type resolved struct {
	args   []OID
	result OID
}

// resolvePolymorphic is PostgreSQL's enforce_generic_type_consistency. It replaces polymorphic types, such as
// anyelement, anyarray and anycompatible, with concrete types. ok is false if the arguments contradict each other, or
// do not determine the types.
func resolvePolymorphic(declared, actual []OID, result OID) (resolved, bool) {
	exact, ok := unifyExact(declared, actual)
	if !ok {
		return resolved{}, false
	}
	compat, ok := unifyCompatible(declared, actual)
	if !ok {
		return resolved{}, false
	}
	pick := func(t OID) OID {
		switch t {
		case datum.AnyElementOID, datum.AnyNonArrayOID:
			return exact
		case datum.AnyArrayOID:
			return datum.ArrayType(exact)
		case datum.AnyCompatibleOID, datum.AnyCompatibleNonArrayOID:
			return compat
		case datum.AnyCompatibleArrayOID:
			return datum.ArrayType(compat)
		}
		return t
	}
	out := resolved{args: make([]OID, len(actual)), result: pick(result)}
	for i, t := range declared[:len(actual)] {
		out.args[i] = pick(t)
		if datum.IsPolymorphic(t) && out.args[i] == 0 {
			return resolved{}, false
		}
	}
	return out, true
}

// unifyExact finds the single type that anyelement and anyarray stand for in a call. It returns 0 if there is no such
// argument, or if all of them have unknown type. The second result is false if the arguments contradict each other or
// their declared types.
func unifyExact(declared, actual []OID) (OID, bool) {
	elem := OID(0)
	agree := func(t OID) bool {
		if elem == 0 {
			elem = t
		}
		return elem == t
	}
	for i, t := range actual {
		if t == datum.UnknownOID {
			continue
		}
		ok := true
		switch declared[i] {
		case datum.AnyElementOID:
			ok = agree(t)
		case datum.AnyNonArrayOID:
			ok = datum.ElemType(t) == 0 && agree(t)
		case datum.AnyArrayOID:
			e := datum.AnyElemType(t)
			ok = e != 0 && agree(e)
		case datum.AnyRangeOID, datum.AnyMultirangeOID, datum.AnyEnumOID:
			ok = false // there are no values of such types
		}
		if !ok {
			return 0, false
		}
	}
	return elem, true
}

func unifyCompatible(declared, actual []OID) (OID, bool) {
	var types []OID
	any := false
	for i, t := range actual {
		switch declared[i] {
		case datum.AnyCompatibleOID, datum.AnyCompatibleNonArrayOID:
			any = true
			types = append(types, t)
		case datum.AnyCompatibleArrayOID:
			any = true
			if t == datum.UnknownOID {
				continue
			}
			e := datum.AnyElemType(t)
			if e == 0 {
				return 0, false
			}
			types = append(types, e)
		case datum.AnyCompatibleRangeOID, datum.AnyCompatibleMultirangeOID:
			return 0, false
		}
	}
	switch {
	case !any:
		return 0, true
	case len(types) == 0:
		return datum.TextOID, true
	}
	t, err := CommonType(types, "", 0)
	if err != nil {
		return 0, false
	}
	for _, source := range types {
		if !CanCoerce([]OID{source}, []OID{t}, ImplicitCast) {
			return 0, false
		}
	}
	return t, true
}
