package builtins

import (
	"strings"
	"unicode"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/regex"
)

// compilePattern returns the pattern of a call's arguments.
func compilePattern(c *Call, source, flags string) (*regex.Pattern, error) {
	return memoized(&c.Memo, source, flags, func(source, flags string) (*regex.Pattern, error) {
		return regex.Compile(c.Statement, source, flags)
	})
}

// mostMatches returns how many matches the flags ask for, or -1 for all matches.
func mostMatches(p *regex.Pattern) int {
	if p.Global() {
		return -1
	}
	return 1
}

// firstMatch returns the bounds of the first match and its groups, nil if there is none.
func firstMatch(c *Call, p *regex.Pattern, s string) (loc []int, err error) {
	err = p.Each(c.Statement, s, regex.Want{Most: 1, Groups: true}, func(found []int) error { loc = found; return nil })
	return loc, err
}

// matches implements ~, ~*, !~ and !~*.
func matches(flags string, not bool) Fn2 {
	return func(c *Call, s, re Value) (Value, error) {
		p, err := compilePattern(c, re.Str(), flags)
		if err != nil {
			return Value{}, err
		}
		found, err := p.Match(c.Statement, s.Str())
		return datum.Bool(found != not), err
	}
}

// textOf returns a captured substring, null if the group took no part.
func textOf(s string, loc []int, n int) Value {
	if 2*n+1 >= len(loc) || loc[2*n] < 0 {
		return Value{}
	}
	return datum.String(s[loc[2*n]:loc[2*n+1]])
}

// captures makes the array of groups, or of the whole match if there are none.
func captures(s string, loc []int) Value {
	if len(loc) == 2 {
		return datum.ArrayValue(datum.NewArray(datum.TextOID, []Value{textOf(s, loc, 0)}))
	}
	var elems []Value
	for i := 1; 2*i < len(loc); i++ {
		elems = append(elems, textOf(s, loc, i))
	}
	return datum.ArrayValue(datum.NewArray(datum.TextOID, elems))
}

func flagsOf(v []Value, at int) string {
	if len(v) > at {
		return v[at].Str()
	}
	return ""
}

func regexpMatch(c *Call, v []Value) (Value, error) {
	flags := flagsOf(v, 2)
	if strings.Contains(flags, "g") {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "regexp_match() does not support the \"global\" option").
			WithHint("Use the regexp_matches function instead.")
	}
	p, err := compilePattern(c, v[1].Str(), flags)
	if err != nil {
		return Value{}, err
	}
	loc, err := firstMatch(c, p, v[0].Str())
	if loc == nil {
		return Value{}, err
	}
	return captures(v[0].Str(), loc), nil
}

// regexpMatches is the set-returning form.
func regexpMatches(c *Call, v []Value) (SetRows, error) {
	p, err := compilePattern(c, v[1].Str(), flagsOf(v, 2))
	if err != nil {
		return nil, err
	}
	var rows []Value
	s, kept := v[0].Str(), c.NewGrowingBudget("matches")
	err = p.Each(c.Statement, s, regex.Want{Most: mostMatches(p), Groups: true}, func(loc []int) error {
		rows = append(rows, captures(s, loc))
		return kept.AddRow(rows[len(rows)-1:])
	})
	return listRows(rows), err
}

func regexpReplace(c *Call, v []Value) (Value, error) {
	p, err := compilePattern(c, v[1].Str(), flagsOf(v, 3))
	if err != nil {
		return Value{}, err
	}
	return replaceMatches(c, p, v[0].Str(), v[2].Str(), 0, mostMatches(p))
}

// replaceMatches replaces the nth match. The parameter from is the byte offset at which the search starts. If nth is
// -1, it replaces all matches.
func replaceMatches(c *Call, p *regex.Pattern, s, with string, from, nth int) (Value, error) {
	b := datum.TextBuilder{Codec: c.Codec}
	last, seen := 0, 0
	want := regex.Want{From: from, Most: nth, Groups: strings.Contains(with, `\`)}
	err := p.Each(c.Statement, s, want, func(loc []int) error {
		seen++
		if seen >= nth {
			b.Add(s[last:loc[0]])
			expandReplacement(&b, with, s, loc)
			last = loc[1]
		}
		return b.Err()
	})
	if err != nil {
		return Value{}, err
	}
	b.Add(s[last:])
	return b.Value()
}

// expandReplacement writes the replacement: \1 … \9 are groups, \& the whole match. It stops once b is too long.
func expandReplacement(b *datum.TextBuilder, with, s string, loc []int) {
	for i := 0; i < len(with) && b.Err() == nil; i++ {
		if with[i] != '\\' || i+1 == len(with) {
			b.Add(with[i : i+1])
			continue
		}
		i++
		switch c := with[i]; {
		case c >= '1' && c <= '9':
			b.Add(textOf(s, loc, int(c-'0')).Str())
		case c == '&':
			b.Add(s[loc[0]:loc[1]])
		case c == '\\':
			b.Add(`\`)
		default:
			b.Add(with[i-1 : i+1])
		}
	}
}

// regexpSubstr is substring(s FROM pattern): the first group, or the match.
func regexpSubstr(c *Call, s, re Value) (Value, error) {
	p, err := compilePattern(c, re.Str(), "")
	if err != nil {
		return Value{}, err
	}
	loc, err := firstMatch(c, p, s.Str())
	switch {
	case loc == nil:
		return Value{}, err
	case len(loc) > 2:
		return textOf(s.Str(), loc, 1), nil
	}
	return textOf(s.Str(), loc, 0), nil
}

func regexpSplit(c *Call, v []Value) ([]Value, error) {
	p, err := compileNonGlobal(c, "regexp_split_to_array", v[1].Str(), flagsOf(v, 2))
	if err != nil {
		return nil, err
	}
	s, last := v[0].Str(), 0
	var parts []Value
	kept := c.NewGrowingBudget("array")
	err = p.Each(c.Statement, s, regex.Want{Most: -1}, func(loc []int) error {
		if loc[1] == loc[0] && (loc[0] == last || loc[0] == len(s)) {
			return nil // an empty match at the edge of a piece splits nothing
		}
		parts = append(parts, datum.String(s[last:loc[0]]))
		last = loc[1]
		return kept.AddRow(parts[len(parts)-1:])
	})
	return append(parts, datum.String(s[last:])), err
}

func regexpSplitArray(c *Call, v []Value) (Value, error) {
	parts, err := regexpSplit(c, v)
	return datum.ArrayValue(datum.NewArray(datum.TextOID, parts)), err
}

func regexpCount(c *Call, v []Value) (Value, error) {
	start, err := optional(v, 2, "start", 1, 1)
	if err != nil {
		return Value{}, err
	}
	p, err := compileNonGlobal(c, "regexp_count", v[1].Str(), flagsOf(v, 3))
	if err != nil {
		return Value{}, err
	}
	s := v[0].Str()
	from, ok := searchStart(s, start)
	if !ok {
		return datum.Int(0), nil
	}
	n := int64(0)
	err = p.Each(c.Statement, s, regex.Want{From: from, Most: -1}, func([]int) error { n++; return nil })
	return datum.Int(n), err
}

func regexpLike(c *Call, v []Value) (Value, error) {
	p, err := compileNonGlobal(c, "regexp_like", v[1].Str(), flagsOf(v, 2))
	if err != nil {
		return Value{}, err
	}
	found, err := p.Match(c.Statement, v[0].Str())
	return datum.Bool(found), err
}

// similarToEscape turns a pattern of SIMILAR TO into a regular expression.
func similarToEscape(_ *Call, v []Value) (Value, error) {
	esc := `\`
	if len(v) > 1 {
		esc = v[1].Str()
		if len([]rune(esc)) > 1 {
			return Value{}, pgerror.Newf(pgerrcode.InvalidEscapeSequence, "invalid escape string").WithHint("Escape string must be empty or one character.")
		}
	}
	var b strings.Builder
	b.WriteString("^(?:")
	bracket := 0 // where the members of an open bracket expression begin in b
	rest := v[0].Str()
	for rest != "" {
		n := charLen(rest, false)
		c := rest[:n]
		rest = rest[n:]
		switch {
		case esc != "" && c == esc:
			if rest == "" {
				return Value{}, pgerror.Newf(pgerrcode.InvalidEscapeSequence, "SIMILAR TO pattern must not end with escape character")
			}
			n := charLen(rest, false)
			if rest[:n] == `"` && bracket == 0 {
				return Value{}, pgerror.Unsupported("substring with SIMILAR")
			}
			b.WriteString(`\` + rest[:n])
			rest = rest[n:]
		case bracket > 0:
			if c == "]" && closesBracket(b.String()[bracket:]) {
				bracket = 0
			}
			b.WriteString(strings.ReplaceAll(c, `\`, `\\`))
		case c == "[":
			b.WriteString(c)
			bracket = b.Len()
		case c == "%":
			b.WriteString(".*")
		case c == "_":
			b.WriteByte('.')
		case c == "(":
			b.WriteString("(?:")
		case c == `\` || c == "." || c == "^" || c == "$":
			b.WriteString(`\` + c)
		default:
			b.WriteString(c)
		}
	}
	b.WriteString(")$")
	return datum.String(b.String()), nil
}

// closesBracket reports whether a ] ends a bracket expression, given the members that precede it. The ] does not end
// the expression if it is itself the first member, or if it ends a class such as [:alpha:].
func closesBracket(members string) bool {
	name, colon := strings.CutSuffix(members, ":")
	endsClass := colon && strings.HasSuffix(strings.TrimRightFunc(name, unicode.IsLetter), "[:")
	return members != "" && members != "^" && !endsClass
}

func regexpFunctions() map[string]any {
	return map[string]any{
		"textregexeq": matches("", false), "textregexne": matches("", true),
		"texticregexeq": matches("i", false), "texticregexne": matches("i", true),
		"nameregexeq": matches("", false), "nameregexne": matches("", true),
		"nameicregexeq": matches("i", false), "nameicregexne": matches("i", true),
		"bpcharregexeq": matches("", false), "bpcharregexne": matches("", true),
		"bpcharicregexeq": matches("i", false), "bpcharicregexne": matches("i", true),
		"regexp_match": FnN(regexpMatch), "regexp_match_no_flags": FnN(regexpMatch),
		"textregexreplace": FnN(regexpReplace), "textregexreplace_noopt": FnN(regexpReplace),
		"textregexsubstr":       Fn2(regexpSubstr),
		"regexp_split_to_array": FnN(regexpSplitArray), "regexp_split_to_array_no_flags": FnN(regexpSplitArray),
		"regexp_count": FnN(regexpCount), "regexp_count_no_start": FnN(regexpCount), "regexp_count_no_flags": FnN(regexpCount),
		"regexp_like": FnN(regexpLike), "regexp_like_no_flags": FnN(regexpLike),
		"similar_to_escape_1": FnN(similarToEscape), "similar_to_escape_2": FnN(similarToEscape),
	}
}
