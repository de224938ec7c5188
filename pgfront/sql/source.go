package sql

import (
	"strings"
	"unicode/utf8"
)

// Text is the statement's own text, from its first to its last token. A password or the token of
// a claim in it is hidden.
func (s *Source) Text() string {
	if s.shown != "" {
		return s.shown
	}
	return s.query[s.offset:s.end]
}

// Tag returns the keywords of an OwnStatement. Other statements override this method: see tag.go.
func (s *Source) Tag() string { return s.tag }

func (s *Source) setSource(src Source) { *s = src }

// isSecret reports whether the statement has a password, or the token of a claim.
func (s *Source) isSecret() bool { return s.shown != "" }

func hasSecret(s Statement) bool {
	secret, ok := s.(interface{ isSecret() bool })
	return ok && secret.isSecret()
}

// Offset is where Text begins in the query, in bytes.
func (s *Source) Offset() int { return s.offset }

// Footprint estimates the memory of the statement, with its tree and a plan. That includes the whole query text,
// which the statement keeps alive.
func (s *Source) Footprint() int64 {
	const fixed, perToken, copies = 2 << 10, 160, 2
	return int64(fixed + len(s.query) + copies*(s.end-s.offset) + perToken*s.tokens)
}

// WholeText is the query that the statement was read from. It may have secrets.
func (s *Source) WholeText() string { return s.query }

// OwnFootprint is like Footprint, but excludes the query text, which all statements of one query share.
func OwnFootprint(s Statement) int64 { return s.Footprint() - int64(len(s.WholeText())) }

// Params returns the highest n among the statement's parameters $n.
func (s *Source) Params() int { return s.params }

// Position converts a location, a byte offset from where the parser started, to a 1-based character position in the
// query. It returns 0 for an unknown location.
func (s *Source) Position(location int32) int {
	at := s.base + int(location)
	if location < 0 || at > len(s.query) {
		return 0
	}
	return position(s.query, at)
}

// position converts a byte offset in the query to a 1-based character position.
func position(query string, at int) int {
	return utf8.RuneCountInString(query[:at]) + 1
}

// Compact replaces each run of comments and white space in a text with one blank.
func Compact(text string) string {
	s, err := scan(text, maxTokens)
	if err != nil {
		return text
	}
	var b strings.Builder
	for i, t := range s.tokens {
		if i > 0 && t.kind != tokenEnd && t.start > s.tokens[i-1].end {
			b.WriteByte(' ')
		}
		b.WriteString(s.text(t))
	}
	return b.String()
}
