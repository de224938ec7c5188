package console

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/pgerror"
)

// The user's SQL is read-only because of three things together:
//
//  1. It runs in a READ ONLY transaction, in which the node refuses appends and all changes of the catalog.
//  2. It is sent with the extended protocol, so it is one statement, and cannot end that transaction and go on.
//  3. The checks below refuse what such a transaction allows, but would disturb other sessions: CLAIM, which can fence
//     a writer, and the functions that send signals or reset statistics.
//
// This prevents accidents, and harm from a link that someone has sent. The role's privileges are the real limit.

const hintWrites = `To run it, switch on "Allow writes" on the SQL page.`

// firstWord skips blanks, parentheses and comments. It does not match after a nested comment, which is refused.
var firstWord = regexp.MustCompile(`^(?:[\s(]|--[^\r\n]*[\r\n]|/\*(?:[^*/]|/+[^*/]|\*+[^*/])*\*+/)*([A-Za-z]+)`)

// commandOf returns the first word of a statement in upper case, or "".
func commandOf(sql string) string {
	if match := firstWord.FindStringSubmatch(sql); match != nil {
		return strings.ToUpper(match[1])
	}
	return ""
}

// parseScript returns the statements of a text, or the problem that a node would have with it.
func parseScript(sql string) ([]pgfront.ScriptStatement, error) {
	statements, err := pgfront.ParseScript(sql)
	if e, ok := errors.AsType[*pgerror.Error](err); ok {
		return nil, &problem{Title: e.Message, Detail: e.Detail, Hint: e.Hint, Code: e.Code}
	}
	return statements, err
}

func checkReadOnly(sql string) error {
	if !slices.Contains([]string{"SELECT", "WITH", "VALUES", "TABLE", "TAIL", "SHOW", "EXPLAIN"}, commandOf(sql)) {
		// Report a syntax error first, since allowing writes would not help.
		if _, err := parseScript(sql); err != nil {
			return err
		}
		return &problem{
			Title:  "The console is read-only",
			Detail: "It runs only one SELECT, TAIL, SHOW or EXPLAIN.",
			Hint:   hintWrites,
		}
	}
	return checkNoSignal(sql)
}

// signal matches the functions that send signals or reset statistics. It also matches identifiers with Unicode
// escapes, which can spell any name.
var signal = regexp.MustCompile(`(?i)pg_(cancel|terminate)_backend|pg_stat_(statements_)?reset|u&"`)

func checkNoSignal(sql string) error {
	if found := signal.FindString(sql); found != "" {
		return &problem{
			Title:  "The console is read-only",
			Detail: "With " + found + ", a query could disturb other sessions.",
			Hint:   hintWrites,
		}
	}
	return nil
}
