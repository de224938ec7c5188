package builtins

import (
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// like makes LIKE and ILIKE, and their negations.
func like(fold, not bool) Fn2 {
	return func(c *Call, s, pattern Value) (Value, error) {
		text, p := s.Str(), pattern.Str()
		if fold {
			text, p = strings.ToLower(text), strings.ToLower(p)
		}
		ok, err := matchLike(c.Statement, text, p, false)
		return datum.Bool(ok != not), err
	}
}

func byteaLike(not bool) Fn2 {
	return func(c *Call, s, pattern Value) (Value, error) {
		ok, err := matchLike(c.Statement, s.Str(), pattern.Str(), true)
		return datum.Bool(ok != not), err
	}
}

// isLiteral reports whether a pattern has neither wildcards nor escapes.
func isLiteral(p string) bool {
	for i := range len(p) {
		if p[i] == '%' || p[i] == '_' || p[i] == '\\' {
			return false
		}
	}
	return true
}

// matchLike matches s against a pattern with the wildcards % and _, and the escape character \. It backtracks only to
// the last %, so its time is at most the product of the two lengths.
func matchLike(stmt *Statement, s, p string, bytes bool) (bool, error) {
	star, retry := -1, 0 // the positions in the pattern and in the text after the last %
	i, j := 0, 0
	for i < len(s) || j < len(p) {
		if j < len(p) {
			switch c := p[j]; {
			case c == '%' && j+1 == len(p):
				return true, nil
			case c == '%' && isLiteral(p[j+1:]):
				return strings.HasSuffix(s[i:], p[j+1:]), nil
			case c == '%':
				star, retry = j+1, i
				j++
				continue
			case c == '_' && i < len(s):
				i += charLen(s[i:], bytes)
				j++
				continue
			case c == '\\':
				if j+1 == len(p) && i < len(s) {
					return false, pgerror.Newf(pgerrcode.InvalidEscapeSequence, "LIKE pattern must not end with escape character")
				}
				if i < len(s) && j+1 < len(p) && s[i] == p[j+1] {
					i, j = i+1, j+2
					continue
				}
			case c != '_' && i < len(s) && s[i] == c:
				i, j = i+1, j+1
				continue
			}
		}
		if star < 0 || retry >= len(s) {
			return false, nil
		}
		if len(s) > 1<<10 {
			if err := stmt.Tick(); err != nil {
				return false, err
			}
		}
		retry += charLen(s[retry:], bytes)
		if star < len(p) && isLiteral(p[star:star+1]) {
			next := strings.IndexByte(s[retry:], p[star]) // no earlier position can match
			if next < 0 {
				return false, nil
			}
			retry += next
		}
		i, j = retry, star
	}
	return true, nil
}

func charLen(s string, bytes bool) int {
	if bytes {
		return 1
	}
	_, n := utf8.DecodeRuneInString(s)
	return n
}

// likeEscape turns a pattern with another escape character into one with \.
func likeEscape(c *Call, pattern, esc Value) (Value, error) {
	p, e := pattern.Str(), esc.Str()
	if bytes := c.Types[0] == datum.ByteaOID; !bytes && utf8.RuneCountInString(e) > 1 || bytes && len(e) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidEscapeSequence, "invalid escape string").WithHint("Escape string must be empty or one character.")
	}
	if e == `\` {
		return pattern, nil
	}
	var b strings.Builder
	for i := 0; i < len(p); {
		n := charLen(p[i:], false)
		switch next := p[i : i+n]; {
		case e != "" && next == e:
			b.WriteByte('\\')
			i += n
			if i < len(p) {
				n = charLen(p[i:], false)
				b.WriteString(p[i : i+n])
			} else {
				n = 0
			}
		case next == `\`:
			b.WriteString(`\\`)
		default:
			b.WriteString(next)
		}
		i += n
	}
	return datum.String(b.String()), nil
}
