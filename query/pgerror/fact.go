package pgerror

import (
	"fmt"
	"slices"
	"strings"
)

// WithFact returns a copy of e that tells programs a value, so that they need not parse English. It replaces an
// earlier fact of that name. The value is a number, a boolean or a keyword: never text that a user has chosen.
//
// Facts travel in the field for the name of a data type (d), which drivers expose and streams have no other use for:
//
//	rows_appended=120 rows_unknown=0
//
// docs/sql/errors.md lists them. A fact keeps its name and meaning for ever.
func (e *Error) WithFact(name string, value any) *Error {
	others := slices.DeleteFunc(strings.Fields(e.Facts), func(f string) bool { return strings.HasPrefix(f, name+"=") })
	out := *e
	out.Facts = strings.Join(append(others, fmt.Sprintf("%s=%v", name, value)), " ")
	return &out
}
