package sql

import (
	"regexp"
	"strings"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// hidden stands for a password in texts that others may see.
const hidden = "********"

var (
	wordPassword = regexp.MustCompile(`(?i)password\b`)
	// setsPassword matches a statement with a password, whether it is correct or not: by its beginning, or by a
	// string right after the word.
	setsPassword = regexp.MustCompile(`(?is)\b(create|alter)\b.*\b(user|role|group)\b.*password\b|\bpassword\s*('|e'|u&'|\$\w*\$)`)
)

// hidePassword takes what may be a password out of an error about a query. Such errors quote the text that is
// wrong, which may be all up to the end of the query.
func hidePassword(query string, err *pgerror.Error) *pgerror.Error {
	word := wordPassword.FindStringIndex(query)
	if word == nil {
		return err
	}
	before, quoted, found := strings.Cut(strings.TrimSuffix(err.Message, `"`), `"`)
	if !found {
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
