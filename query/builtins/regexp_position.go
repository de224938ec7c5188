package builtins

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/regex"
)

func badParameter(name string, n int64) error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid value for parameter \"%s\": %d", name, n)
}

// optional returns an optional integer argument, or the value absent if the call omits the argument. The parameter
// least is the lowest valid value.
func optional(v []Value, at int, name string, absent, least int64) (int64, error) {
	if at >= len(v) {
		return absent, nil
	}
	if n := v[at].Int(); n < least {
		return 0, badParameter(name, n)
	}
	return v[at].Int(), nil
}

// nthMatch is the common part of regexp_instr and regexp_substr. It reads the optional arguments start, N, flags and
// group number, and returns the bounds of that group in the N-th match. It returns nil if there is no such match.
func nthMatch(c *Call, name string, v []Value, flagsAt, groupAt int) (bounds []int, err error) {
	start, err := optional(v, 2, "start", 1, 1)
	if err != nil {
		return nil, err
	}
	n, err := optional(v, 3, "n", 1, 1)
	if err != nil {
		return nil, err
	}
	group, err := optional(v, groupAt, "subexpr", 0, 0)
	if err != nil {
		return nil, err
	}
	p, err := compileNonGlobal(c, name, v[1].Str(), flagsOf(v, flagsAt))
	if err != nil {
		return nil, err
	}
	if group == 1 && p.Groups() == 0 {
		group = 0 // in a pattern without groups, group 1 means the whole match
	}
	from, ok := searchStart(v[0].Str(), start)
	if !ok {
		return nil, nil
	}
	want := regex.Want{From: from, Most: int(n), Groups: group > 0}
	err = p.Each(c.Statement, v[0].Str(), want, func(loc []int) error {
		n--
		if n == 0 && 2*int(group) < len(loc) && loc[2*group] >= 0 {
			bounds = loc[2*group : 2*group+2]
		}
		return nil
	})
	return bounds, err
}

// searchStart converts a character position, counted from 1, to a byte offset. ok is false beyond the end of the text,
// where not even an empty pattern matches.
func searchStart(s string, start int64) (from int, ok bool) {
	from = datum.ByteOffset(s, int(start-1))
	return from, int64(utf8.RuneCountInString(s[:from])) == start-1
}

// compileNonGlobal is compilePattern for a function that refuses the flag g.
func compileNonGlobal(c *Call, function, source, flags string) (*regex.Pattern, error) {
	if strings.Contains(flags, "g") {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s() does not support the \"global\" option", function)
	}
	return compilePattern(c, source, flags)
}

func regexpInstr(c *Call, v []Value) (Value, error) {
	end := int64(0)
	if len(v) > 4 {
		if end = v[4].Int(); end != 0 && end != 1 {
			return Value{}, badParameter("endoption", end)
		}
	}
	bounds, err := nthMatch(c, "regexp_instr", v, 5, 6)
	if bounds == nil {
		return datum.Int(0), err
	}
	return datum.Int(int64(utf8.RuneCountInString(v[0].Str()[:bounds[end]])) + 1), nil
}

func regexpSubstring(c *Call, v []Value) (Value, error) {
	bounds, err := nthMatch(c, "regexp_substr", v, 4, 5)
	return textOf(v[0].Str(), bounds, 0), err
}

// regexpReplaceFrom implements regexp_replace with a start position and a match number. The number 0 means all
// matches.
func regexpReplaceFrom(c *Call, v []Value) (Value, error) {
	start, err := optional(v, 3, "start", 1, 1)
	if err != nil {
		return Value{}, err
	}
	n, err := optional(v, 4, "n", 1, 0)
	if err != nil {
		return Value{}, err
	}
	p, err := compilePattern(c, v[1].Str(), flagsOf(v, 5))
	if err != nil {
		return Value{}, err
	}
	from, ok := searchStart(v[0].Str(), start)
	if !ok {
		return v[0], nil
	}
	return replaceMatches(c, p, v[0].Str(), v[2].Str(), from, cmp.Or(int(n), -1))
}

func regexpPositionFunctions() map[string]any {
	m := map[string]any{}
	for _, suffix := range []string{"", "_no_start", "_no_n", "_no_endoption", "_no_flags", "_no_subexpr"} {
		m["regexp_instr"+suffix], m["regexp_substr"+suffix] = FnN(regexpInstr), FnN(regexpSubstring)
	}
	for _, suffix := range []string{"", "_no_n", "_no_flags"} {
		m["textregexreplace_extended"+suffix] = FnN(regexpReplaceFrom)
	}
	return m
}
