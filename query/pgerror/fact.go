package pgerror

import (
	"fmt"
	"slices"
	"strings"
)

// WithFact returns a copy of e with a fact: a named value for programs, so that they need not parse the message. It
// replaces an earlier fact of the same name. The value must be a number, a boolean or a keyword, and never text that a
// user has chosen.
//
// Facts travel in the protocol's field for the name of a data type (d), which drivers expose and WALLE does not
// otherwise need:
//
//	rows_appended=120 rows_unknown=0
//
// docs/sql/errors.md lists the facts. The name and meaning of a fact never change.
func (e *Error) WithFact(name string, value any) *Error {
	others := slices.DeleteFunc(strings.Fields(e.Facts), func(f string) bool { return strings.HasPrefix(f, name+"=") })
	out := *e
	out.Facts = strings.Join(append(others, fmt.Sprintf("%s=%v", name, value)), " ")
	return &out
}
