package sql

import "strings"

// token is one lexical element of a query. White space and comments are not tokens.
type token struct {
	kind       tokenKind
	start, end int32 // the token's byte range in the query
}

type tokenKind uint8

const (
	tokenEnd      tokenKind = iota // the end of the query
	tokenWord                      // a keyword or a plain identifier
	tokenQuoted                    // "identifier"
	tokenString                    // '…' and its variants: E'…', B'…', X'…', U&'…', $$…$$
	tokenNumber                    // 1, 1.5e3, 0x1F
	tokenParam                     // $1
	tokenOperator                  // +, <=, ::
	tokenPunct                     // one of ( ) [ ] , ; . and any stray character
	tokenBroken                    // an unterminated quote or comment, up to the end of the query
)

// scanned is a query that has been split into tokens. The last token is a tokenEnd or a tokenBroken.
type scanned struct {
	query   string
	tokens  []token
	grammar []Syntax // the additional statements that were passed to Parse
	admit   Admit    // or nil
	broken  string   // what is wrong with a tokenBroken, in PostgreSQL's words
}

func (s *scanned) text(t token) string { return s.query[t.start:t.end] }

// is reports whether the token t consists of the single character c.
func (s *scanned) is(t token, c byte) bool {
	return t.kind == tokenPunct && s.query[t.start] == c
}

// isWord reports whether t is the given word, without quotes. The word must be given in lower case.
func (s *scanned) isWord(t token, word string) bool {
	// The length check rules out non-ASCII letters that fold to ASCII ones, because those take more bytes.
	return t.kind == tokenWord && int(t.end-t.start) == len(word) && strings.EqualFold(s.text(t), word)
}

// lower converts an identifier to lower case. Like PostgreSQL, it folds only ASCII letters, so that both agree on
// which names are equal.
func lower(s string) string {
	for i := 0; i < len(s); i++ {
		if isUpper(s[i]) {
			return lowerBytes([]byte(s))
		}
	}
	return s
}

func lowerBytes(b []byte) string {
	for i, c := range b {
		if isUpper(c) {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }
func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// isIdentStart and isIdent take every byte beyond ASCII for a letter, as
// PostgreSQL's scanner does.
func isIdentStart(c byte) bool {
	return 'a' <= c && c <= 'z' || isUpper(c) || c == '_' || c >= 0x80
}
func isIdent(c byte) bool { return isIdentStart(c) || isDigit(c) || c == '$' }

func isSpace(c byte) bool {
	return c == ' ' || c == '\t' || c == '\f' || isNewline(c)
}
func isNewline(c byte) bool { return c == '\n' || c == '\r' }

func isOperator(c byte) bool {
	switch c {
	case '~', '!', '@', '#', '^', '&', '|', '`', '?', '+', '-', '*', '/', '%', '<', '>', '=':
		return true
	}
	return false
}
