package sql

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/query/pgerror"
)

// hidden stands for a password, or the token of a claim, in texts that other users may see.
const hidden = "********"

var (
	wordPassword = regexp.MustCompile(`(?i)password\b`)
	// setsPassword matches a statement that contains a password, even if it has a syntax error. It looks for the
	// statement's keywords, or for a string directly after the word password.
	setsPassword = regexp.MustCompile(`(?is)\b(create|alter)\b.*\b(user|role|group)\b.*password\b|\bpassword\s*('|e'|u&'|\$\w*\$)`)
)

// hidePassword removes a possible password from a syntax error. Such errors quote the offending text, which may
// extend to the end of the query.
func hidePassword(query string, err *pgerror.Error) *pgerror.Error {
	before, quoted, found := strings.Cut(strings.TrimSuffix(err.Message, `"`), `"`)
	if !found {
		return err
	}
	word := wordPassword.FindStringIndex(query)
	if word == nil {
		return err
	}
	told := *err
	at := wordPassword.FindStringIndex(quoted)
	follows := err.Position == 0 || err.Position > position(query, word[1])
	switch {
	case at != nil && at[1] < len(quoted):
		told.Message = before + `"` + quoted[:at[1]] + " " + hidden + `"`
	case setsPassword.MatchString(query) && (strings.ContainsAny(quoted, `'"$`) || follows && len(quoted) > 1):
		told.Message = before + `"` + hidden + `"`
	}
	return &told
}

// givesToken matches a CLAIM or a RENEW up to the name of the option "token", even if the statement has a syntax error.
var givesToken = regexp.MustCompile(`(?is)\b(claim|renew)\b.*?\b(stream|consumer)\b.*?[\s(,"/]token\b`)

// hideToken removes anything that may be a claim's token from an error about a query.
func hideToken(query string, err *pgerror.Error) *pgerror.Error {
	before, quoted, found := strings.Cut(strings.TrimSuffix(err.Message, `"`), `"`)
	if !found || len(quoted) == 1 && strings.Contains("(),=;", quoted) {
		return err
	}
	option := givesToken.FindStringIndex(query)
	if option == nil {
		return err
	}
	if err.Position > 0 && err.Position+utf8.RuneCountInString(quoted) <= position(query, option[1]) {
		return err // everything that the error quotes comes before the token
	}
	told := *err
	told.Message = before + `"` + hidden + `"`
	return &told
}

// withoutToken returns the piece's text with the claim's token masked. It returns "" if there is no token, or if the
// token is a parameter. The CLAIM or RENEW may be nested in another statement, such as EXPLAIN.
func (p piece) withoutToken() string {
	if inner, ok := p.inner(); !p.takesToken() && !(ok && inner.takesToken()) {
		return ""
	}
	var b strings.Builder
	at, inValue := p.tokens[0].start, false
	for i, t := range p.tokens {
		switch {
		case p.is(t, ','):
			inValue = false
		case p.text(t) == "=" && p.mayNameToken(p.tokens[i-1]):
			inValue = true
		case inValue && !p.isPlain(i):
			b.WriteString(p.query[at:t.start] + "'" + hidden + "'")
			at = t.end
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return b.String() + p.query[at:p.tokens[len(p.tokens)-1].end]
}

func (p piece) takesToken() bool {
	return p.isWord(p.tokens[0], "claim") || p.beginsWith([]string{"renew", "stream"})
}

// mayNameToken reports whether t may be meant as the name of the option "token". That is true of every name except those
// of the other options, so that a misspelled name does not reveal the token.
func (p piece) mayNameToken(t token) bool {
	return !slices.Contains([]string{"lease", "writer", "reader", "renew", "attempt"}, lower(unquote(p.text(t))))
}

// isPlain reports whether the token at i is safe to show because it reveals no value: a parameter, a cast, or a
// bracket.
func (p piece) isPlain(i int) bool {
	t, isCast := p.tokens[i], func(t token) bool { return strings.Trim(p.text(t), ":") == "" }
	return t.kind == tokenParam || p.is(t, ')') || isCast(t) || isCast(p.tokens[i-1])
}

// MayHaveCredentials reports whether an address, other than a path, contains a user name or query parameters.
func MayHaveCredentials(address string) bool {
	return !strings.HasPrefix(address, "/") && strings.ContainsAny(address, "@?")
}

// withoutCredentials returns the text of an ALTER CLUSTER with credentials masked, or "" if there are none. A URL
// with credentials is refused, but refused statements appear in the audit trail too.
func (p piece) withoutCredentials() string {
	if !p.beginsWith([]string{"alter", "cluster"}) {
		return ""
	}
	for i, t := range p.tokens[1:] {
		if p.text(p.tokens[i]) == "=" && MayHaveCredentials(strings.TrimPrefix(p.text(t), "'")) {
			return p.query[p.tokens[0].start:t.start] + "'" + hidden + "' …"
		}
	}
	return ""
}
