package datum

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

type pathTokenKind uint8

const (
	pathEnd pathTokenKind = iota
	pathWord
	pathString
	pathNumber
	pathVar
	pathMark // an operator or a bracket
)

type pathToken struct {
	kind pathTokenKind
	text string
}

// pathMarks are tried in this order.
var pathMarks = []string{"**", "&&", "||", "==", "!=", "<>", "<=", ">=", "<", ">", "=", "!", "+", "-", "*", "/", "%", "(", ")", "[", "]", "{", "}", "?", ".", ",", "@", "$"}

const (
	maxPathTokens    = 1_000_000
	scannedTokenSize = 24
	parsedTokenSize  = 200 // about the bytes that the tree of a path takes for each token
)

// scanPath appends the tokens of s.
func scanPath(tokens []pathToken, s string) ([]pathToken, error) {
	for {
		s = strings.TrimLeft(s, " \t\n\r\f")
		if s == "" {
			return append(tokens, pathToken{}), nil
		}
		if len(tokens) == maxPathTokens {
			return nil, pgerror.Newf(pgerrcode.StatementTooComplex, "jsonpath is too long").
				WithDetail("It may have %d tokens.", maxPathTokens)
		}
		token, rest, err := scanPathToken(s)
		if err != nil {
			return nil, err
		}
		tokens, s = append(tokens, token), rest
	}
}

func scanPathToken(s string) (pathToken, string, error) {
	switch c := s[0]; {
	case c == '"':
		text, rest, err := scanPathString(s)
		return pathToken{pathString, text}, rest, err
	case c == '$' && len(s) > 1 && s[1] == '"':
		text, rest, err := scanPathString(s[1:])
		return pathToken{pathVar, text}, rest, err
	case c == '$' && len(s) > 1 && isPathWord(s[1]):
		n := span(s, 1, func(c byte) bool { return isPathWord(c) && c != '\\' })
		return pathToken{pathVar, s[1:n]}, s[n:], nil
	case isDigit(c) || c == '.' && len(s) > 1 && isDigit(s[1]):
		return scanPathNumber(s)
	case isPathWord(c):
		text, rest, err := scanPathText(s, isPathWord)
		return pathToken{pathWord, text}, rest, err
	}
	for _, m := range pathMarks {
		if strings.HasPrefix(s, m) {
			return pathToken{pathMark, m}, s[len(m):], nil
		}
	}
	return pathToken{}, "", pgerror.Newf(pgerrcode.SyntaxError, "syntax error at or near \"%s\" of jsonpath input", s[:1])
}

func scanPathNumber(s string) (pathToken, string, error) {
	n := span(s, 0, isDigit)
	if n < len(s) && s[n] == '.' {
		n = span(s, n+1, isDigit)
	}
	if n < len(s) && s[n]|0x20 == 'e' {
		if exponent := skipSign(s, n+1); exponent < len(s) && isDigit(s[exponent]) {
			n = span(s, exponent, isDigit)
		}
	}
	if n > 1 && s[0] == '0' && isDigit(s[1]) {
		n = 1
	}
	if n < len(s) && (isPathWord(s[n]) || s[0] == '0' && isDigit(s[n])) {
		return pathToken{}, "", pgerror.Newf(pgerrcode.SyntaxError, "trailing junk after numeric literal at or near \"%s\" of jsonpath input", s[:n+1])
	}
	return pathToken{pathNumber, s[:n]}, s[n:], nil
}

func isPathWord(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' || c == '\\' || c >= 0x80 }

// scanPathText reads a name or the inside of a string, and resolves escapes. It consumes bytes for as long as the
// function in accepts them.
func scanPathText(s string, in func(byte) bool) (text, rest string, err error) {
	var b []byte
	for s != "" && in(s[0]) {
		if s[0] != '\\' {
			b, s = append(b, s[0]), s[1:]
		} else if b, s, err = appendPathEscape(b, s[1:]); err != nil {
			return "", "", err
		}
	}
	return string(b), s, nil
}

func scanPathString(s string) (text, rest string, err error) {
	text, rest, err = scanPathText(s[1:], func(c byte) bool { return c != '"' })
	if err != nil {
		return "", "", err
	}
	if rest == "" {
		return "", "", pgerror.Newf(pgerrcode.SyntaxError, "unterminated quoted string at end of jsonpath input")
	}
	return text, rest[1:], nil
}

// appendPathEscape reads what follows a backslash. That is \u or \x with a code point, one of JavaScript's escape
// letters, or any other character, which stands for itself.
func appendPathEscape(b []byte, s string) (out []byte, rest string, err error) {
	if s == "" {
		return nil, "", pgerror.Newf(pgerrcode.SyntaxError, "unexpected end after backslash at end of jsonpath input")
	}
	if i := strings.IndexByte("bfnrtv", s[0]); i >= 0 {
		return append(b, "\b\f\n\r\t\v"[i]), s[1:], nil
	}
	if s[0] != 'u' && s[0] != 'x' {
		return append(b, s[0]), s[1:], nil
	}
	r, rest, err := pathCodePoint(s)
	if err != nil {
		return nil, "", err
	}
	if utf16.IsSurrogate(r) {
		if !strings.HasPrefix(rest, `\u`) {
			return nil, "", loneSurrogate()
		}
		low, after, err := pathCodePoint(rest[1:])
		if r = utf16.DecodeRune(r, low); err != nil || r == utf8.RuneError {
			return nil, "", loneSurrogate()
		}
		rest = after
	}
	if r == 0 {
		return nil, "", pgerror.Newf(pgerrcode.UntranslatableCharacter, "unsupported Unicode escape sequence").WithDetail("\\u0000 cannot be converted to text.")
	}
	return utf8.AppendRune(b, r), rest, nil
}

func loneSurrogate() error {
	return pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid input syntax for type jsonpath").
		WithDetail("Unicode low surrogate must follow a high surrogate.")
}

// pathCodePoint reads xHH, uHHHH or u{H…}.
func pathCodePoint(s string) (r rune, rest string, err error) {
	digits, rest := "", s[1:]
	switch {
	case s[0] == 'u' && strings.HasPrefix(rest, "{"):
		var ok bool
		if digits, rest, ok = strings.Cut(rest[1:], "}"); !ok || len(digits) > 6 {
			digits = ""
		}
	case s[0] == 'u' && len(rest) >= 4:
		digits, rest = rest[:4], rest[4:]
	case s[0] == 'x' && len(rest) >= 2:
		digits, rest = rest[:2], rest[2:]
	}
	n, err := strconv.ParseUint(digits, 16, 32)
	if err != nil || n > unicode.MaxRune {
		return 0, "", pgerror.Newf(pgerrcode.SyntaxError, "invalid Unicode escape sequence at or near \"\\%s\" of jsonpath input", s[:1])
	}
	return rune(n), rest, nil
}
