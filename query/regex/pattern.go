package regex

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// A Pattern is a compiled regular expression. It never changes.
type Pattern struct {
	options
	root   *node
	sets   []charSet
	groups int
	key    string // its flags and source

	seesLines, seesWords bool   // the pattern has an anchor that depends on newlines, or on word characters
	anchored             bool   // a match can start only where the text does
	prefix               string // the literal text with which every match starts
}

// options are what the flags say.
type options struct {
	global, fold bool
	literal      bool // the pattern has no special characters
	extended     bool // it has the syntax of POSIX, without escapes
	expanded     bool // its blanks and comments are ignored
	lineDots     bool // a dot or a negated bracket does not match a newline
	lineAnchors  bool // ^ and $ match at a newline
}

func (o *options) set(flags string) error {
	for _, f := range flags {
		switch f {
		case 'g':
			o.global = true
		case 'i', 'c':
			o.fold = f == 'i'
		case 'n', 'm', 'p', 'w', 's':
			o.lineDots, o.lineAnchors = f != 'w' && f != 's', f != 'p' && f != 's'
		case 'q', 'e':
			o.literal, o.extended = f == 'q', f == 'e'
		case 'x', 't':
			o.expanded = f == 'x'
		case 'b':
			return pgerror.Unsupported("a basic regular expression")
		default:
			return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid regular expression option: \"%c\"", f)
		}
	}
	return nil
}

// Compile parses a pattern, with the flags of functions such as regexp_replace.
func Compile(host Host, source, flags string) (*Pattern, error) {
	p := &Pattern{key: flags + "/" + source}
	if err := p.set(flags); err != nil {
		return nil, err
	}
	reserved, err := reserve(host, treeBytesPerByte*min(len(source), maxSize))
	if err != nil {
		return nil, err
	}
	defer reserved.release()
	if err := parse(p, source); err != nil {
		return nil, err
	}
	var prefix strings.Builder
	p.noteStart(p.root, &prefix)
	p.prefix = prefix.String()
	return p, nil
}

// Global reports whether the flags ask for all matches.
func (p *Pattern) Global() bool { return p.global }

// Groups returns the number of groups that capture.
func (p *Pattern) Groups() int { return p.groups }

// noteStart appends to prefix the literal text with which every match of n starts. It reports whether that text is the
// whole match of n.
func (p *Pattern) noteStart(n *node, prefix *strings.Builder) (whole bool) {
	switch n.op {
	case char:
		prefix.WriteString(n.literal)
		return n.literal != ""
	case anchor:
		p.anchored = p.anchored || n.anchor == 'A'
		return true
	case sequence, group:
		for _, part := range n.parts {
			if !p.noteStart(part, prefix) {
				return false
			}
		}
		return true
	}
	return false
}

// kindOf returns the kind of a character. It makes only the distinctions that the pattern needs, since each one
// multiplies the number of states.
func (p *Pattern) kindOf(r rune) kind {
	switch {
	case r == edge:
		return edgeKind
	case p.seesLines && r == '\n':
		return newlineKind
	case p.seesWords && isWord(r):
		return wordKind
	}
	return otherKind
}
