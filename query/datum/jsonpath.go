package datum

import (
	"slices"
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// PathKind is the kind of a PathNode.
type PathKind uint8

const (
	PathRoot      PathKind = iota // $
	PathCurrent                   // @
	PathLast                      // last
	PathVariable                  // $name: Text
	PathLiteral                   // Literal
	PathKey                       // .name: Text
	PathAnyKey                    // .*
	PathAnyElem                   // [*]
	PathSubscript                 // [Args]: pairs of from and to, to may be nil
	PathAny                       // .**{First to Last}
	PathFilter                    // ?(Args[0])
	PathMethod                    // .Text()
	PathUnary                     // Text Args[0], Text is + or -
	PathBinary                    // Args[0] Text Args[1], arithmetic
	PathCompare                   // Args[0] Text Args[1]
	PathAnd                       // Args[0] && Args[1]
	PathOr                        // Args[0] || Args[1]
	PathNot                       // !(Args[0])
	PathExists                    // exists (Args[0])
	PathUnknown                   // (Args[0]) is unknown
	PathStarts                    // Args[0] starts with Args[1]
	PathRegex                     // Args[0] like_regex Text flag Flags
)

// A PathNode is a step of a path, or an expression; Next is the step after it.
type PathNode struct {
	Kind        PathKind
	Text, Flags string
	Literal     *JSON
	Args        []*PathNode
	First, Last int // -1 is "last"
	Next        *PathNode
}

// A Path is a parsed jsonpath.
type Path struct {
	Strict bool
	Root   *PathNode
}

// predicate says whether n yields true, false or unknown.
func (n *PathNode) predicate() bool {
	return n.Kind >= PathCompare && n.Next == nil
}

// maxPathDepth bounds the recursion of all code that reads, prints or evaluates a path. Each pair of parentheses, each
// operator and each step takes one level.
const maxPathDepth = 2000

func pathTooDeep() error {
	return pgerror.Newf(pgerrcode.StatementTooComplex, "stack depth limit exceeded").
		WithDetail("A jsonpath may have %d steps, operators or parentheses in a row.", maxPathDepth)
}

// deeperThan reports whether n has more than the given levels of operands and steps. n may be nil.
func (n *PathNode) deeperThan(levels int) bool {
	deeper := func(below *PathNode) bool { return below.deeperThan(levels - 1) }
	return n != nil && (levels == 0 || deeper(n.Next) || slices.ContainsFunc(n.Args, deeper))
}

// pathValue is the input function of jsonpath. The value is the printed path, which each use parses again.
func (c *Codec) pathValue(s string) (Value, error) {
	path, err := c.ParsePath(s)
	if err != nil {
		return Null, err
	}
	printed := path.String()
	if len(printed) > maxPathDepth && printed != s { // the parentheses that printing adds count against the limits
		_, err = c.ParsePath(printed)
	}
	return wrap(String, printed, err)
}

// ParsePath reads the text of a jsonpath.
func (c *Codec) ParsePath(s string) (*Path, error) {
	if s == "" {
		return nil, invalidSyntax("jsonpath", s)
	}
	p, path := pathParser{size: newMeter(len(s), nil)}, &Path{}
	most := int64(min(len(s), maxPathTokens) + 1)
	_, err := c.Build(most*scannedTokenSize, func() (_ Value, err error) {
		if p.tokens, err = scanPath(make([]pathToken, 0, most), s); err != nil {
			return Null, err
		}
		return c.Build(int64(len(p.tokens))*parsedTokenSize, func() (Value, error) { return Null, p.read(path) })
	})
	return path, err
}

func (p *pathParser) read(path *Path) (err error) {
	if p.word("strict") {
		path.Strict = true
	} else {
		p.word("lax")
	}
	switch path.Root, err = p.or(); {
	case err != nil:
		return err
	case p.peek().kind != pathEnd:
		return p.unexpected()
	case path.Root.deeperThan(maxPathDepth):
		return pathTooDeep()
	}
	return nil
}

// pathParser is a recursive descent parser. Its levels of precedence, from lowest to highest, are the methods or, and,
// comparison, sum, product, unary, steps and head.
type pathParser struct {
	tokens    []pathToken
	depth     int
	inFilter  int   // @ is allowed
	subscript int   // last is allowed
	size      meter // of the numbers
}

func (p *pathParser) peek() pathToken { return p.tokens[0] }

func (p *pathParser) next() pathToken {
	t := p.tokens[0]
	if t.kind != pathEnd {
		p.tokens = p.tokens[1:]
	}
	return t
}

func (p *pathParser) mark(m string) bool {
	if t := p.peek(); t.kind == pathMark && t.text == m {
		p.next()
		return true
	}
	return false
}

func (p *pathParser) word(w string) bool {
	if t := p.peek(); t.kind == pathWord && (t.text == w || w != "true" && w != "false" && w != "null" && strings.EqualFold(t.text, w)) {
		p.next()
		return true
	}
	return false
}

func (p *pathParser) unexpected() error {
	if t := p.peek(); t.kind != pathEnd {
		return pgerror.Newf(pgerrcode.SyntaxError, "syntax error at or near \"%s\" of jsonpath input", t.text)
	}
	return pgerror.Newf(pgerrcode.SyntaxError, "syntax error at end of jsonpath input")
}

func (p *pathParser) expect(m string) error {
	if !p.mark(m) {
		return p.unexpected()
	}
	return nil
}

func (p *pathParser) both(kind PathKind, text string, parse func() (*PathNode, error), left *PathNode, predicates bool) (*PathNode, error) {
	right, err := parse()
	if err != nil {
		return nil, err
	}
	if left.predicate() != predicates || right.predicate() != predicates {
		return nil, p.unexpected()
	}
	return &PathNode{Kind: kind, Text: text, Args: []*PathNode{left, right}}, nil
}

func (p *pathParser) or() (*PathNode, error) {
	p.depth++
	if p.depth > maxPathDepth {
		return nil, pathTooDeep()
	}
	defer func() { p.depth-- }()
	return p.chain(PathOr, p.and, "||")
}

func (p *pathParser) and() (*PathNode, error) { return p.chain(PathAnd, p.comparison, "&&") }

// chain reads a sequence of operands with left-associative operators of equal precedence between them.
func (p *pathParser) chain(kind PathKind, operand func() (*PathNode, error), operators ...string) (*PathNode, error) {
	n, err := operand()
	for err == nil && p.peek().kind == pathMark && slices.Contains(operators, p.peek().text) {
		n, err = p.both(kind, p.next().text, operand, n, kind != PathBinary)
	}
	return n, err
}

func (p *pathParser) comparison() (*PathNode, error) {
	n, err := p.sum()
	if err != nil {
		return nil, err
	}
	for _, op := range []string{"==", "=", "!=", "<>", "<=", ">=", "<", ">"} {
		if p.mark(op) {
			op = strings.NewReplacer("<>", "!=").Replace(op)
			if op == "=" {
				op = "=="
			}
			return p.both(PathCompare, op, p.sum, n, false)
		}
	}
	switch {
	case p.word("starts"):
		return p.startsWith(n)
	case p.word("like_regex"):
		return p.likeRegex(n)
	}
	return n, nil
}

func (p *pathParser) startsWith(n *PathNode) (*PathNode, error) {
	if n.predicate() || !p.word("with") {
		return nil, p.unexpected()
	}
	switch t := p.peek(); t.kind {
	case pathString:
		p.next()
		return &PathNode{Kind: PathStarts, Text: "starts with", Args: []*PathNode{n, {Kind: PathLiteral, Literal: &JSON{Kind: JSONString, Text: t.text}}}}, nil
	case pathVar:
		p.next()
		return &PathNode{Kind: PathStarts, Text: "starts with", Args: []*PathNode{n, {Kind: PathVariable, Text: t.text}}}, nil
	}
	return nil, p.unexpected()
}

func (p *pathParser) likeRegex(n *PathNode) (*PathNode, error) {
	t := p.peek()
	if n.predicate() || t.kind != pathString {
		return nil, p.unexpected()
	}
	p.next()
	out := &PathNode{Kind: PathRegex, Text: t.text, Args: []*PathNode{n}}
	if p.word("flag") {
		t := p.peek()
		if t.kind != pathString {
			return nil, p.unexpected()
		}
		p.next()
		for _, f := range t.text {
			switch {
			case strings.ContainsRune("ismxq", f):
				if !strings.ContainsRune(out.Flags, f) {
					out.Flags += string(f)
				}
			default:
				return nil, pgerror.Newf(pgerrcode.SyntaxError, "invalid input syntax for type jsonpath").
					WithDetail("Unrecognized flag character \"%c\" in LIKE_REGEX predicate.", f)
			}
		}
		if strings.Contains(out.Flags, "x") && !strings.Contains(out.Flags, "q") {
			return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "XQuery \"x\" flag (expanded regular expressions) is not implemented")
		}
	}
	return out, nil
}

func (p *pathParser) sum() (*PathNode, error) { return p.chain(PathBinary, p.product, "+", "-") }

func (p *pathParser) product() (*PathNode, error) { return p.chain(PathBinary, p.unary, "*", "/", "%") }

func (p *pathParser) unary() (*PathNode, error) {
	for _, op := range []string{"+", "-"} {
		if p.mark(op) {
			p.depth++
			if p.depth > maxPathDepth {
				return nil, pathTooDeep()
			}
			arg, err := p.unary()
			p.depth--
			if err != nil {
				return nil, err
			}
			if arg.predicate() {
				return nil, p.unexpected()
			}
			return signed(op, arg), nil
		}
	}
	return p.steps()
}

// signed applies a unary sign to an operand. The sign is folded into a plain number.
func signed(op string, arg *PathNode) *PathNode {
	if arg.Kind != PathLiteral || arg.Literal.Kind != JSONNumber || arg.Next != nil {
		return &PathNode{Kind: PathUnary, Text: op, Args: []*PathNode{arg}}
	}
	if op == "-" {
		arg.Literal.Number = NegNumeric(arg.Literal.Number)
	}
	return arg
}

// negation parses the operand of !. That operand must be a predicate in parentheses, or begin with the keyword exists.
func (p *pathParser) negation() (*PathNode, error) {
	if t := p.peek(); !(t.kind == pathMark && t.text == "(") && !(t.kind == pathWord && strings.EqualFold(t.text, "exists")) {
		return nil, p.unexpected()
	}
	arg, err := p.head()
	if err != nil {
		return nil, err
	}
	if !arg.predicate() {
		return nil, p.unexpected()
	}
	return &PathNode{Kind: PathNot, Args: []*PathNode{arg}}, nil
}

func (p *pathParser) parenthesized() (*PathNode, error) {
	if err := p.expect("("); err != nil {
		return nil, err
	}
	n, err := p.or()
	if err != nil {
		return nil, err
	}
	return n, p.expect(")")
}

// head reads the part of a path that accessors may follow: a primary, or one of the predicates !(…), exists (…) and (…) is
// unknown. PostgreSQL requires parentheses around such a predicate before an accessor, but omits them when it prints the
// path. So head accepts the predicate without them.
func (p *pathParser) head() (*PathNode, error) {
	if p.mark("!") {
		return p.negation()
	}
	if p.word("exists") {
		arg, err := p.parenthesized()
		return &PathNode{Kind: PathExists, Args: []*PathNode{arg}}, err
	}
	n, closed, err := p.primary()
	if err == nil && closed && n.predicate() && p.word("is") {
		if !p.word("unknown") {
			return nil, p.unexpected()
		}
		return &PathNode{Kind: PathUnknown, Args: []*PathNode{n}}, nil
	}
	return n, err
}

// steps reads a head and the accessors that follow it.
func (p *pathParser) steps() (*PathNode, error) {
	n, err := p.head()
	if err != nil {
		return nil, err
	}
	last := n
	for last.Next != nil {
		last = last.Next
	}
	for range maxPathDepth {
		step, err := p.accessor()
		if err != nil || step == nil {
			return n, err
		}
		last.Next = step
		last = step
	}
	return nil, pathTooDeep()
}

func (p *pathParser) primary() (n *PathNode, closed bool, err error) {
	t := p.peek()
	switch {
	case t.kind == pathMark && t.text == "(":
		n, err = p.parenthesized()
		return n, true, err
	case p.mark("$"):
		return &PathNode{Kind: PathRoot}, false, nil
	case t.kind == pathMark && t.text == "@":
		if p.inFilter == 0 {
			return nil, false, pgerror.Newf(pgerrcode.SyntaxError, "@ is not allowed in root expressions")
		}
		p.next()
		return &PathNode{Kind: PathCurrent}, false, nil
	case t.kind == pathVar:
		p.next()
		return &PathNode{Kind: PathVariable, Text: t.text}, false, nil
	case p.word("last"):
		if p.subscript == 0 {
			return nil, false, pgerror.Newf(pgerrcode.SyntaxError, "LAST is allowed only in array subscripts")
		}
		return &PathNode{Kind: PathLast}, false, nil
	}
	literal, err := p.literal()
	return &PathNode{Kind: PathLiteral, Literal: literal}, false, err
}

func (p *pathParser) literal() (*JSON, error) {
	t := p.peek()
	switch {
	case t.kind == pathString:
		p.next()
		return &JSON{Kind: JSONString, Text: t.text}, nil
	case t.kind == pathNumber:
		d, err := ParseNumeric(t.text)
		if err == nil {
			err = p.size.add(extraDigits(d))
		}
		p.next()
		return &JSON{Kind: JSONNumber, Number: d}, err
	case p.word("null"):
		return &JSON{}, nil
	case p.word("true"):
		return &JSON{Kind: JSONBool, Bool: true}, nil
	case p.word("false"):
		return &JSON{Kind: JSONBool}, nil
	}
	return nil, p.unexpected()
}

// accessor reads one step, nil if there is none.
func (p *pathParser) accessor() (*PathNode, error) {
	switch {
	case p.mark("."):
		return p.member()
	case p.mark("["):
		return p.elements()
	case p.mark("?"):
		p.inFilter++
		defer func() { p.inFilter-- }()
		cond, err := p.parenthesized()
		if err != nil {
			return nil, err
		}
		if !cond.predicate() {
			return nil, p.unexpected()
		}
		return &PathNode{Kind: PathFilter, Args: []*PathNode{cond}}, nil
	}
	return nil, nil
}

var pathMethods = map[string]bool{"type": true, "size": true, "abs": true, "floor": true, "ceiling": true, "double": true, "keyvalue": true, "datetime": true}

func (p *pathParser) member() (*PathNode, error) {
	switch t := p.peek(); {
	case p.mark("*"):
		return &PathNode{Kind: PathAnyKey}, nil
	case p.mark("**"):
		return p.levels()
	case t.kind == pathString:
		p.next()
		return &PathNode{Kind: PathKey, Text: t.text}, nil
	case t.kind == pathWord:
		p.next()
		if !pathMethods[strings.ToLower(t.text)] || !p.mark("(") {
			return &PathNode{Kind: PathKey, Text: t.text}, nil
		}
		if strings.EqualFold(t.text, "datetime") {
			return nil, pgerror.Unsupported("jsonpath item method .datetime()")
		}
		return &PathNode{Kind: PathMethod, Text: strings.ToLower(t.text)}, p.expect(")")
	}
	return nil, p.unexpected()
}

// levels reads what may follow **: {n}, {n to m}, {last}.
func (p *pathParser) levels() (*PathNode, error) {
	n := &PathNode{Kind: PathAny, First: 0, Last: -1}
	if !p.mark("{") {
		return n, nil
	}
	var err error
	if n.First, err = p.level(); err != nil {
		return nil, err
	}
	n.Last = n.First
	if p.word("to") {
		if n.Last, err = p.level(); err != nil {
			return nil, err
		}
	}
	return n, p.expect("}")
}

func (p *pathParser) level() (int, error) {
	if p.word("last") {
		return -1, nil
	}
	t := p.peek()
	n, ok := smallInt(t.text)
	if t.kind != pathNumber || !ok {
		return 0, p.unexpected()
	}
	p.next()
	return n, nil
}

func (p *pathParser) elements() (*PathNode, error) {
	if p.mark("*") {
		return &PathNode{Kind: PathAnyElem}, p.expect("]")
	}
	p.subscript++
	defer func() { p.subscript-- }()
	if p.subscript > maxPathDepth {
		return nil, pathTooDeep()
	}
	n := &PathNode{Kind: PathSubscript}
	for {
		from, err := p.sum()
		if err != nil {
			return nil, err
		}
		var to *PathNode
		if p.word("to") {
			if to, err = p.sum(); err != nil {
				return nil, err
			}
		}
		if from.predicate() || to != nil && to.predicate() {
			return nil, p.unexpected()
		}
		n.Args = append(n.Args, from, to)
		if !p.mark(",") {
			return n, p.expect("]")
		}
	}
}

// JSONInt makes a number.
func JSONInt(n int64) *JSON { return &JSON{Kind: JSONNumber, Number: apd.New(n, 0)} }
