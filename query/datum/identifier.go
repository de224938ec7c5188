package datum

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/pgdata"
)

// reserved reports whether a word must be quoted to be an identifier. That holds for all keywords of PostgreSQL except
// those in its category "unreserved".
func reserved(word string) bool {
	list := pgdata.Keywords()
	i, found := slices.BinarySearchFunc(list, word, func(k pgdata.Keyword, word string) int { return strings.Compare(k.Word, word) })
	return found && list[i].Class != 'U'
}

// QuoteLiteral writes s as a string of SQL.
func QuoteLiteral(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// ParseIdent splits a dotted name.
func ParseIdent(text string) ([]string, bool) {
	var parts []string
	rest := strings.TrimSpace(text)
	for {
		name, after, ok := identifier(rest)
		if !ok {
			return nil, false
		}
		parts = append(parts, TruncateName(name))
		if after == "" {
			return parts, true
		}
		if after[0] != '.' {
			return nil, false
		}
		rest = strings.TrimSpace(after[1:])
	}
}

func identifier(s string) (name, rest string, ok bool) {
	if !strings.HasPrefix(s, `"`) {
		n := strings.IndexAny(s, ". \t\n\"")
		if n < 0 {
			n = len(s)
		}
		return strings.ToLower(s[:n]), strings.TrimSpace(s[n:]), n > 0
	}
	name, rest, closed := CutQuotedIdent(s)
	return name, strings.TrimSpace(rest), closed && name != ""
}

// CutQuotedIdent reads the name in double quotes that s begins with.
func CutQuotedIdent(s string) (name, rest string, closed bool) {
	for i := 1; i < len(s); i++ {
		if s[i] != '"' {
			continue
		}
		if !strings.HasPrefix(s[i+1:], `"`) {
			return strings.ReplaceAll(s[1:i], `""`, `"`), s[i+1:], true
		}
		i++
	}
	return "", "", false
}

// QuoteIdent quotes a name where the parser would need it.
func QuoteIdent(s string) string {
	plain := s != ""
	for i := range len(s) {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c == '_' || i > 0 && (c >= '0' && c <= '9' || c == '$')) {
			plain = false
		}
	}
	if plain && !reserved(s) {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}
