package overload

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// candidate is an overload that could be meant, with its argument types spelled out for
// the number of arguments at hand.
type candidate[T any] struct {
	args []OID
	what T
}

// match keeps the candidates to which the arguments can be converted implicitly.
func match[T any](list []candidate[T], args []OID) []candidate[T] {
	var out []candidate[T]
	for _, c := range list {
		if CanCoerce(args, c.args, ImplicitCast) {
			out = append(out, c)
		}
	}
	return out
}

// choose is PostgreSQL's func_select_candidate: it narrows several matching candidates down
// to one, or fails.
func choose[T any](list []candidate[T], args []OID) (candidate[T], bool) {
	list = best(list, func(c candidate[T]) int { return exactMatches(c.args, args) })
	if len(list) == 1 {
		return list[0], true
	}
	list = best(list, func(c candidate[T]) int { return preferredMatches(c.args, args) })
	if len(list) == 1 {
		return list[0], true
	}
	if narrowed := byUnknowns(list, args); len(narrowed) > 0 {
		list = narrowed
	}
	if len(list) == 1 {
		return list[0], true
	}
	return byKnownType(list, args)
}

// best keeps the candidates with the highest score.
func best[T any](list []candidate[T], score func(candidate[T]) int) []candidate[T] {
	var out []candidate[T]
	top := -1
	for _, c := range list {
		s := score(c)
		if s > top {
			top, out = s, nil
		}
		if s == top {
			out = append(out, c)
		}
	}
	return out
}

func exactMatches(declared, args []OID) int {
	n := 0
	for i, t := range args {
		if t != datum.UnknownOID && declared[i] == t {
			n++
		}
	}
	return n
}

// preferredMatches counts the arguments for which a candidate declares either the exact type, or the preferred type of
// the argument's category.
func preferredMatches(declared, args []OID) int {
	n := 0
	for i, t := range args {
		if t == datum.UnknownOID {
			continue
		}
		if declared[i] == t || datum.Preferred(declared[i]) && datum.Category(declared[i]) == datum.Category(t) {
			n++
		}
	}
	return n
}

// byUnknowns narrows the candidates by choosing a type category for each argument of unknown type. It chooses string
// if any candidate takes a string there, and otherwise the category that all candidates share. Within the category,
// the preferred type wins. It returns nil if no category can be chosen.
func byUnknowns[T any](list []candidate[T], args []OID) []candidate[T] {
	out := slices.Clone(list)
	for i, t := range args {
		if t != datum.UnknownOID {
			continue
		}
		cat, pref, ok := settleCategory(list, i)
		if !ok {
			return nil
		}
		out = slices.DeleteFunc(out, func(c candidate[T]) bool {
			return datum.Category(c.args[i]) != cat || (pref && !datum.Preferred(c.args[i]))
		})
	}
	return out
}

func settleCategory[T any](list []candidate[T], i int) (cat byte, pref, ok bool) {
	conflict := false
	for _, c := range list {
		have, isPref := datum.Category(c.args[i]), datum.Preferred(c.args[i])
		switch {
		case cat == 0:
			cat, pref = have, isPref
		case have == cat:
			pref = pref || isPref
		case have == 'S':
			cat, pref, conflict = have, isPref, false
		case cat != 'S':
			conflict = true
		}
	}
	return cat, pref, !conflict
}

// byKnownType is the last resort: if all known arguments have one type, the unknown ones
// are taken to have it too.
func byKnownType[T any](list []candidate[T], args []OID) (candidate[T], bool) {
	known, unknowns := OID(0), 0
	for _, t := range args {
		switch {
		case t == datum.UnknownOID:
			unknowns++
		case known == 0:
			known = t
		case known != t:
			return candidate[T]{}, false
		}
	}
	if known == 0 || unknowns == 0 {
		return candidate[T]{}, false
	}
	found := match(list, slices.Repeat([]OID{known}, len(args)))
	if len(found) == 1 {
		return found[0], true
	}
	return candidate[T]{}, false
}

// Signature prints name(type, type) for messages.
func Signature(name string, args []OID) string {
	list := make([]string, len(args))
	for i, t := range args {
		list[i] = datum.TypeName(t)
	}
	return name + "(" + strings.Join(list, ", ") + ")"
}
