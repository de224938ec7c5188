package builtins

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// pattern is a compiled regular expression of PostgreSQL.
type pattern struct {
	*regexp.Regexp
	global, lazy bool
	empty        bool         // matches nothing somewhere
	prog         *syntax.Prog // for long texts
}

// embeddedFlags are those with which a pattern may begin.
var embeddedFlags = regexp.MustCompile(`^\(\?([bceimnpqstwx]+)\)`)

// repetition is {m}, {m,} or {m,n}, of up to 255. What begins with { and a digit has to be one.
var repetition = regexp.MustCompile(`^\{(25[0-5]|2[0-4]\d|1?\d?\d)(,(25[0-5]|2[0-4]\d|1?\d?\d)?)?\}`)

// compilePattern returns the pattern of a call's arguments.
func compilePattern(c *Call, source, flags string) (*pattern, error) {
	return memoized(&c.Memo, source, flags, newPattern)
}

// newPattern translates PostgreSQL's advanced regular expressions. What Go's engine
// does not have (back references, lookaround) is refused; its time is linear in the text.
func newPattern(source, flags string) (*pattern, error) {
	p := &pattern{}
	t := regexTranslator{rest: strings.TrimPrefix(source, "***:")}
	if own := embeddedFlags.FindStringSubmatch(t.rest); own != nil {
		flags, t.rest = flags+own[1], t.rest[len(own[0]):]
	}
	prefix, err := p.readFlags(flags, &t)
	if err != nil {
		return nil, err
	}
	body, err := t.translate()
	if err != nil {
		return nil, err
	}
	compile := regexp.Compile
	if t.words {
		compile = compileWords
	}
	re, cerr := compile("(?" + prefix + ")" + body)
	if refused := (*pgerror.Error)(nil); errors.As(cerr, &refused) {
		return nil, refused
	}
	if cerr != nil {
		if strings.Contains(cerr.Error(), "invalid or unsupported Perl syntax") {
			return nil, pgerror.Unsupported("lookaround in a regular expression")
		}
		return nil, invalidPattern(cerr)
	}
	if !t.lazy {
		re.Longest()
	} else if t.greedy || strings.Contains(source, "|") {
		return nil, pgerror.Unsupported("mixing greedy and non-greedy parts in a regular expression")
	}
	p.Regexp, p.lazy, p.empty = re, t.lazy, re.MatchString("")
	return p, nil
}

// invalidPattern words Go's error as PostgreSQL words its own.
func invalidPattern(err error) error {
	what := "invalid regular expression"
	switch text := err.Error(); {
	case strings.Contains(text, "missing closing )"), strings.Contains(text, "unexpected )"):
		what = "parentheses () not balanced"
	case strings.Contains(text, "missing closing ]"):
		what = "brackets [] not balanced"
	case strings.Contains(text, "missing argument"), strings.Contains(text, "invalid nested"):
		what = "quantifier operand invalid"
	case strings.Contains(text, "character class range"):
		what = "invalid character range"
	case strings.Contains(text, "repeat count"):
		what = "invalid repetition count(s)"
	case strings.Contains(text, "trailing backslash"), strings.Contains(text, "invalid escape"):
		what = "invalid escape \\ sequence"
	}
	return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: %s", what)
}

// readFlags turns PostgreSQL's flags into Go's.
func (p *pattern) readFlags(flags string, t *regexTranslator) (string, error) {
	fold, newline, partial, weird := false, false, false, false
	for _, f := range flags {
		switch f {
		case 'g':
			p.global = true
		case 'i':
			fold = true
		case 'c':
			fold = false
		case 'n', 'm':
			newline = true
		case 's':
			newline = false
		case 'p':
			partial = true
		case 'w':
			weird = true
		case 'q':
			t.literal = true
		case 'x':
			t.expanded = true
		case 't':
			t.expanded = false
		case 'e':
		case 'b':
			return "", pgerror.Unsupported("a basic regular expression")
		default:
			return "", pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid regular expression option: \"%c\"", f)
		}
	}
	out := ""
	if fold {
		out += "i"
	}
	if newline || weird {
		out += "m"
	}
	if t.lines = newline || partial; !t.lines {
		out += "s"
	}
	if out == "" {
		return "-s", nil
	}
	return out, nil
}

// regexTranslator rewrites a pattern for Go's engine.
type regexTranslator struct {
	rest              string
	literal, expanded bool
	lazy, greedy      bool
	words             bool // there are marks of word edges
	lines             bool // what is not in brackets does not match the end of a line
	out               strings.Builder
}

func (t *regexTranslator) translate() (string, error) {
	if rest, ok := strings.CutPrefix(t.rest, "***="); ok {
		t.literal, t.rest = true, rest
	}
	if t.literal {
		return regexp.QuoteMeta(t.rest), nil
	}
	for t.rest != "" {
		if err := t.step(); err != nil {
			return "", err
		}
	}
	return t.out.String(), nil
}

func (t *regexTranslator) consume(n int) string {
	s := t.rest[:n]
	t.rest = t.rest[n:]
	return s
}

func (t *regexTranslator) step() error {
	switch c := t.rest[0]; {
	case c == '\\':
		return t.escape()
	case strings.HasPrefix(t.rest, "[[:<:]]"):
		t.consume(len("[[:<:]]"))
		t.mark(wordBegin)
	case strings.HasPrefix(t.rest, "[[:>:]]"):
		t.consume(len("[[:>:]]"))
		t.mark(wordEnd)
	case c == '[':
		return t.bracket()
	case c == '*' || c == '+' || c == '?':
		t.quantifier(t.consume(1))
	case c == '{' && len(t.rest) > 1 && t.rest[1] >= '0' && t.rest[1] <= '9':
		bounds := repetition.FindString(t.rest)
		if bounds == "" {
			return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: invalid repetition count(s)")
		}
		t.quantifier(t.consume(len(bounds)))
	case t.expanded && strings.IndexByte(" \t\n\r", c) >= 0:
		t.consume(1)
	case t.expanded && c == '#':
		_, t.rest, _ = strings.Cut(t.rest, "\n")
	case strings.HasPrefix(t.rest, "(?"):
		return t.group()
	default:
		t.out.WriteString(t.consume(1))
	}
	return nil
}

// quantifier notes whether the pattern prefers long or short matches.
func (t *regexTranslator) quantifier(q string) {
	t.out.WriteString(q)
	if strings.HasPrefix(t.rest, "?") {
		t.out.WriteString(t.consume(1))
		t.lazy = true
		return
	}
	t.greedy = true
}

func (t *regexTranslator) group() error {
	if strings.HasPrefix(t.rest, "(?:") {
		t.out.WriteString(t.consume(3))
		return nil
	}
	if strings.HasPrefix(t.rest, "(?=") || strings.HasPrefix(t.rest, "(?!") || strings.HasPrefix(t.rest, "(?<") {
		return pgerror.Unsupported("lookaround in a regular expression")
	}
	return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: quantifier operand invalid")
}

// Classes in Unicode's terms, as PostgreSQL has them in UTF-8.
const (
	wordClass  = `\p{L}\p{Nd}_`
	digitClass = `\p{Nd}`
	spaceClass = `\t-\r \x85\xA0\p{Z}`
)

func (t *regexTranslator) escape() error {
	if len(t.rest) < 2 {
		return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
	}
	c := t.consume(2)[1]
	switch c {
	case 'd', 'w', 's':
		t.out.WriteString("[" + escapeClasses[c] + "]")
	case 'D', 'W', 'S':
		t.out.WriteString("[^" + escapeClasses[c|0x20] + "]")
	case 'A':
		t.out.WriteString(`\A`)
	case 'Z':
		t.out.WriteString(`\z`)
	case 'y':
		t.out.WriteString(`\b`)
	case 'Y':
		t.out.WriteString(`\B`)
	case 'm':
		t.mark(wordBegin)
	case 'M':
		t.mark(wordEnd)
	case 'n', 't', 'r', 'f', 'v', 'a':
		t.out.WriteString(`\` + string(c))
	case 'e':
		t.out.WriteString(`\x1b`)
	case 'c': // with Control
		if t.rest == "" {
			return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
		}
		fmt.Fprintf(&t.out, `\x{%x}`, t.consume(1)[0]&0x1f)
	default:
		if c >= '1' && c <= '9' {
			return pgerror.Unsupported("back reference in a regular expression")
		}
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '0' {
			return pgerror.Unsupported("\\%c in a regular expression", c)
		}
		t.out.WriteString(regexp.QuoteMeta(string(c)))
		if c >= 0x80 {
			return pgerror.Unsupported("escaped non-ASCII character in a regular expression")
		}
	}
	return nil
}

func (t *regexTranslator) mark(edge rune) {
	t.words = true
	t.out.WriteRune(edge)
}

// escapeClasses are those of \d, \w and \s.
var escapeClasses = map[byte]string{'d': digitClass, 'w': wordClass, 's': spaceClass}

// namedClasses are those of [[:name:]].
var namedClasses = map[string]string{
	"alpha": `\p{L}`, "digit": digitClass, "alnum": `\p{L}\p{Nd}`, "upper": `\p{Lu}`, "lower": `\p{Ll}`, "space": spaceClass,
	"blank": ` \t`, "punct": `\p{P}\p{S}`, "cntrl": `\p{Cc}`, "xdigit": `0-9A-Fa-f`, "word": wordClass,
	"print": `\p{L}\p{M}\p{N}\p{P}\p{S} `, "graph": `\p{L}\p{M}\p{N}\p{P}\p{S}`,
}

// bracket translates a bracket expression.
func (t *regexTranslator) bracket() error {
	t.out.WriteString(t.consume(1))
	if strings.HasPrefix(t.rest, "^") {
		t.out.WriteString(t.consume(1))
		if t.lines {
			t.out.WriteString(`\n`)
		}
	}
	for first := true; ; first = false {
		switch {
		case t.rest == "":
			return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: brackets [] not balanced")
		case t.rest[0] == ']' && !first:
			t.out.WriteString(t.consume(1))
			return nil
		case strings.HasPrefix(t.rest, "[:"):
			end := strings.Index(t.rest, ":]")
			if end < 0 {
				return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: brackets [] not balanced")
			}
			class, ok := namedClasses[t.consume(end + 2)[2:end]]
			if !ok {
				return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: invalid character class")
			}
			t.out.WriteString(class)
		case strings.HasPrefix(t.rest, "[.") || strings.HasPrefix(t.rest, "[="):
			return pgerror.Unsupported("collating element in a regular expression")
		case t.rest[0] == '\\':
			if err := t.bracketEscape(); err != nil {
				return err
			}
		case t.rest[0] == '[' || t.rest[0] == ']' || t.rest[0] == '&' || t.rest[0] == '~':
			t.out.WriteString(`\` + t.consume(1))
		default:
			t.out.WriteString(t.consume(1))
		}
	}
}

func (t *regexTranslator) bracketEscape() error {
	if len(t.rest) < 2 {
		return pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
	}
	c := t.consume(2)[1]
	switch c {
	case 'd', 'w', 's':
		t.out.WriteString(escapeClasses[c])
	case 'n', 't', 'r', 'f', 'v', 'a':
		t.out.WriteString(`\` + string(c))
	default:
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c >= 0x80 {
			return pgerror.Unsupported("\\%c in a bracket expression", c)
		}
		t.out.WriteString(`\` + string(c))
	}
	return nil
}
