package builtins

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// regexpCall is what regexp_instr, regexp_substr and regexp_replace have in common: the
// arguments behind text and pattern, all optional.
type regexpCall struct {
	p      *pattern
	text   string
	from   int  // byte at which the search starts
	beyond bool // it starts behind the text, where nothing matches, not even nothing
	n      int  // which match
	group  int
}

func badParameter(name string, n int64) error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid value for parameter \"%s\": %d", name, n)
}

// optional returns an integer argument, which must be at least least.
func optional(v []Value, at int, name string, absent, least int64) (int64, error) {
	if at >= len(v) {
		return absent, nil
	}
	if n := v[at].Int(); n < least {
		return 0, badParameter(name, n)
	}
	return v[at].Int(), nil
}

// newRegexpCall reads start, N, flags and the number of a group from their places.
func newRegexpCall(c *Call, name string, v []Value, flagsAt, groupAt int) (*regexpCall, error) {
	r := &regexpCall{text: v[0].Str()}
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
	flags := flagsOf(v, flagsAt)
	if strings.Contains(flags, "g") {
		return nil, noGlobal(name)
	}
	if r.p, err = compilePattern(c, v[1].Str(), flags); err != nil {
		return nil, err
	}
	r.n, r.group = int(n), int(group)
	if group == 1 && r.p.NumSubexp() == 0 {
		r.group = 0 // without any, the match itself counts as the first
	}
	r.beyond = start-1 > int64(utf8.RuneCountInString(r.text))
	r.from = datum.ByteOffset(r.text, int(min(start-1, int64(len(r.text)))))
	return r, nil
}

func noGlobal(name string) error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "%s() does not support the \"global\" option", name)
}

// find returns the bounds of the group of the n-th match, -1 if there is none.
func (r *regexpCall) find(c *Call) (from, to int, err error) {
	from, to = -1, -1
	if r.beyond {
		return from, to, nil
	}
	n := 0
	err = r.p.eachFrom(c, r.text, r.from, r.n, func(loc []int) error {
		n++
		if n == r.n && 2*r.group < len(loc) && loc[2*r.group] >= 0 {
			from, to = loc[2*r.group], loc[2*r.group+1]
		}
		return nil
	})
	return from, to, err
}

func regexpInstr(c *Call, v []Value) (Value, error) {
	end := int64(0)
	if len(v) > 4 {
		if end = v[4].Int(); end != 0 && end != 1 {
			return Value{}, badParameter("endoption", end)
		}
	}
	r, err := newRegexpCall(c, "regexp_instr", v, 5, 6)
	if err != nil {
		return Value{}, err
	}
	from, to, err := r.find(c)
	switch {
	case from < 0:
		return datum.Int(0), err
	case end == 1:
		from = to
	}
	return datum.Int(int64(utf8.RuneCountInString(r.text[:from])) + 1), nil
}

func regexpSubstring(c *Call, v []Value) (Value, error) {
	r, err := newRegexpCall(c, "regexp_substr", v, 4, 5)
	if err != nil {
		return Value{}, err
	}
	from, to, err := r.find(c)
	if from < 0 {
		return Value{}, err
	}
	return datum.String(r.text[from:to]), nil
}

// regexpReplaceFrom is regexp_replace with a start and the number of a match; without the
// number the flags say whether all are replaced, and 0 is all.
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
	if p.global && len(v) < 5 {
		n = 0
	}
	s, with := v[0].Str(), v[2].Str()
	if start-1 > int64(utf8.RuneCountInString(s)) {
		return v[0], nil
	}
	base := datum.ByteOffset(s, int(min(start-1, int64(len(s)))))
	return p.replace(c, s, with, base, cmp.Or(int(n), -1))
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
