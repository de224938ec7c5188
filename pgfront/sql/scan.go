package sql

import (
	"strings"

	"github.com/walle-log/walle/query/pgerror"
)

// scanner splits a query into tokens by PostgreSQL's lexical rules, with standard_conforming_strings on. The tokens
// are used to find where statements end, to refuse texts that are too complex for the parser, and to parse the stream
// verbs. The scanner does not interpret the content of strings and numbers.
//
// This scanner and PostgreSQL's must agree on where tokens begin and end. A quote that one of them missed could hide
// a semicolon, or a million parentheses.
type scanner struct {
	scanned
	at      int
	runEnd  int // the end of the latest run of operator characters
	effort  int // bytes that such runs cost PostgreSQL's scanner; see readRun
	allowed int // effort beyond which the text is refused
}

// scan splits a query into tokens. It returns an error if there are more tokens than the limit allows.
func scan(query string, limit int) (*scanned, *pgerror.Error) {
	s := &scanner{scanned: scanned{query: query}, allowed: maxEffort + 2*len(query)}
	s.tokens = make([]token, 0, 2+min(len(query)/6, limit/8)) // a long query with a low limit is mostly a string
	for {
		t := s.next()
		if s.effort > s.allowed {
			return nil, s.errTooTangled(t)
		}
		s.tokens = append(s.tokens, t)
		if t.kind == tokenEnd || t.kind == tokenBroken {
			return &s.scanned, nil
		}
		if len(s.tokens) > limit {
			return nil, errTooManyTokens(query, t, limit)
		}
	}
}

// peek returns the byte n positions ahead. Past the end it returns 0, which no valid query contains.
func (s *scanner) peek(n int) byte {
	if s.at+n >= len(s.query) {
		return 0
	}
	return s.query[s.at+n]
}

func (s *scanner) next() token {
	start, ok := s.skipBlank()
	if !ok {
		return s.breakAt(start, "unterminated /* comment")
	}
	c := s.peek(0)
	switch {
	case s.at >= len(s.query):
		return token{tokenEnd, int32(s.at), int32(s.at)}
	case c == '\'', c == '"':
		return s.quoted(start, doubles)
	case isIdentStart(c):
		return s.word(start)
	case isDigit(c), c == '.' && isDigit(s.peek(1)):
		return s.number(start)
	case c == '$':
		return s.dollar(start)
	case c == ':' && s.peek(1) == ':', c == ':' && s.peek(1) == '=', c == '.' && s.peek(1) == '.':
		return s.endToken(tokenOperator, start, 2)
	case isOperator(c):
		return s.operator(start)
	}
	return s.endToken(tokenPunct, start, 1)
}

// endToken ends a token n bytes after the current position.
func (s *scanner) endToken(kind tokenKind, start, n int) token {
	s.at += n
	return token{kind, int32(start), int32(s.at)}
}

// breakAt turns the rest of the query into a tokenBroken, and records the error message.
func (s *scanner) breakAt(start int, message string) token {
	s.broken = message
	s.at = len(s.query)
	return token{tokenBroken, int32(start), int32(s.at)}
}

// skipBlank skips white space and comments, and returns where the next token starts. If a comment is unterminated, it
// returns the comment's start and false.
func (s *scanner) skipBlank() (start int, ok bool) {
	for s.at < len(s.query) {
		switch c := s.query[s.at]; {
		case isSpace(c):
			s.at++
		case c == '-' && s.peek(1) == '-':
			s.skipLine()
		case c == '/' && s.peek(1) == '*':
			if start := s.at; !s.skipComment() {
				return start, false
			}
		default:
			return s.at, true
		}
	}
	return s.at, true
}

func (s *scanner) skipLine() {
	for s.at < len(s.query) && !isNewline(s.query[s.at]) {
		s.at++
	}
}

// skipComment skips a block comment, including nested ones: /* a /* b */ c */ is one comment.
func (s *scanner) skipComment() bool {
	depth := 0
	for s.at < len(s.query) {
		switch {
		case s.effort > s.allowed:
			return false
		case s.peek(0) == '/' && s.peek(1) == '*':
			s.readRun()
			depth++
			s.at += 2
		case s.peek(0) == '*' && s.peek(1) == '/':
			depth--
			s.at += 2
			if depth == 0 {
				return true
			}
		default:
			s.at++
		}
	}
	return false
}

// word scans an identifier, or a string with a prefix: E'…', B'…', X'…', N'…', U&'…'.
func (s *scanner) word(start int) token {
	switch c, quote := s.peek(0)|0x20, s.peek(1); {
	case quote == '\'' && c == 'e':
		s.at++
		return s.quoted(start, doubles|escapes)
	case quote == '\'' && (c == 'b' || c == 'x'):
		s.at++
		return s.quoted(start, 0)
	case quote == '\'' && c == 'n':
		return s.endToken(tokenWord, start, 1) // the N stands for NCHAR, and the string follows as a separate token
	case c == 'u' && quote == '&' && (s.peek(2) == '\'' || s.peek(2) == '"'):
		s.at += 2
		return s.quoted(start, doubles)
	}
	for s.at < len(s.query) && isIdent(s.query[s.at]) {
		s.at++
	}
	return token{tokenWord, int32(start), int32(s.at)}
}

// quoting is the set of ways in which a quote character can appear inside a quoted text.
type quoting uint8

const (
	doubles quoting = 1 << iota // by being doubled; not in B'…' and X'…'
	escapes                     // after a backslash; only in E'…'
)

// quoted scans a string or quoted identifier, starting at its opening quote.
func (s *scanner) quoted(start int, how quoting) token {
	quote := s.peek(0)
	s.at++
	for s.at < len(s.query) {
		if how&escapes == 0 { // only a quote matters, and a string may be most of an INSERT
			skipped := strings.IndexByte(s.query[s.at:], quote)
			if skipped < 0 {
				break
			}
			s.at += skipped
		}
		c := s.query[s.at]
		s.at++
		switch {
		case c == '\\' && how&escapes != 0:
			s.at++
		case c == quote && s.peek(0) == quote && how&doubles != 0:
			s.at++
		case c == quote && quote == '"':
			return token{tokenQuoted, int32(start), int32(s.at)}
		case c == quote && !s.continued():
			return token{tokenString, int32(start), int32(s.at)}
		}
	}
	if quote == '"' {
		return s.breakAt(start, "unterminated quoted identifier")
	}
	return s.breakAt(start, unterminated(s.query[start]))
}

func unterminated(first byte) string {
	switch first | 0x20 {
	case 'b':
		return "unterminated bit string literal"
	case 'x':
		return "unterminated hexadecimal string literal"
	}
	return "unterminated quoted string"
}

// continued reports whether the string that just ended continues after a line break, as in 'a'⏎'b', and if so
// advances to the continuation. The continuation follows the rules of the first part: in E'a'⏎'b\'c', the backslash
// is an escape.
func (s *scanner) continued() bool {
	newline := false
	for n := 0; ; n++ {
		switch c := s.peek(n); {
		case isSpace(c):
			newline = newline || isNewline(c)
		case c == '\'' && newline:
			s.at += n + 1
			return true
		default:
			return false
		}
	}
}

// number scans the characters that can form a number. It leaves checking them to the token's consumer.
func (s *scanner) number(start int) token {
	if c := s.peek(1) | 0x20; s.peek(0) == '0' && (c == 'x' || c == 'o' || c == 'b') {
		s.at += 2
		s.digits(isHex)
		return token{tokenNumber, int32(start), int32(s.at)}
	}
	s.digits(isDigit)
	if s.peek(0) == '.' && s.peek(1) != '.' {
		s.at++
		s.digits(isDigit)
	}
	if s.peek(0)|0x20 == 'e' {
		sign := 0
		if s.peek(1) == '+' || s.peek(1) == '-' {
			sign = 1
		}
		if isDigit(s.peek(1 + sign)) {
			s.at += 1 + sign
			s.digits(isDigit)
		}
	}
	return token{tokenNumber, int32(start), int32(s.at)}
}

// digits skips digits, with single underscores between them.
func (s *scanner) digits(digit func(byte) bool) {
	for digit(s.peek(0)) || s.peek(0) == '_' && digit(s.peek(1)) {
		s.at++
	}
}

func isHex(c byte) bool {
	return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f'
}

// dollar scans a parameter such as $1, or a string in $tag$ … $tag$.
func (s *scanner) dollar(start int) token {
	if isDigit(s.peek(1)) {
		n := 1
		for isDigit(s.peek(n)) {
			n++
		}
		return s.endToken(tokenParam, start, n)
	}
	n := 1
	if isIdentStart(s.peek(n)) {
		for isIdentStart(s.peek(n)) || isDigit(s.peek(n)) {
			n++
		}
	}
	if s.peek(n) != '$' {
		return s.endToken(tokenPunct, start, 1)
	}
	tag := s.query[start : start+n+1]
	s.at += len(tag)
	end := strings.Index(s.query[s.at:], tag)
	if end < 0 {
		return s.breakAt(start, "unterminated dollar-quoted string")
	}
	return s.endToken(tokenString, start, end+len(tag))
}

// operator scans the longest operator that does not run into a comment. As in PostgreSQL, trailing + and - are split
// off, unless the operator contains a character that only user-defined operators have. So *- is two operators and
// +-+- is four, but @- is one.
func (s *scanner) operator(start int) token {
	s.readRun()
	n := 0
	for isOperator(s.peek(n)) && !s.commentAt(n) {
		n++
	}
	if !strings.ContainsAny(s.query[start:start+n], "~!@#^&|`?%") {
		for n > 1 && strings.IndexByte("+-", s.peek(n-1)) >= 0 {
			n--
		}
	}
	return s.endToken(tokenOperator, start, n)
}

// readRun adds up the work that PostgreSQL's scanner does at an operator or the start of a comment. That scanner
// reads the whole run of operator characters, and then backs up to the end of the token. So a long run of short
// tokens, such as /*/*/*/* or +-+-+-, would keep it busy for days.
func (s *scanner) readRun() {
	if s.at >= s.runEnd {
		s.runEnd = s.at
		for s.runEnd < len(s.query) && isOperator(s.query[s.runEnd]) {
			s.runEnd++
		}
	}
	s.effort += s.runEnd - s.at
}

func (s *scanner) commentAt(n int) bool {
	return s.peek(n) == '-' && s.peek(n+1) == '-' || s.peek(n) == '/' && s.peek(n+1) == '*'
}
