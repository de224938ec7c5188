package sql

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Err returns the error with which the statement fails when it is run.
func (u *Unsupported) Err() *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.FeatureNotSupported,
		Message:  u.What + " is not supported",
		Hint:     u.Hint,
		Position: position(u.query, u.offset),
	}
}

func (s *scanned) position(t token) int { return position(s.query, int(t.start)) }

// errSyntax returns PostgreSQL's syntax error for an unexpected token.
func (s *scanned) errSyntax(t token) *pgerror.Error {
	err := &pgerror.Error{Code: pgerrcode.SyntaxError, Position: s.position(t)}
	switch t.kind {
	case tokenEnd:
		err.Message = "syntax error at end of input"
	case tokenBroken:
		err.Message = fmt.Sprintf(`%s at or near "%s"`, s.broken, clip(s.text(t)))
	default:
		err.Message = fmt.Sprintf(`syntax error at or near "%s"`, clip(s.text(t)))
	}
	return err
}

func (s *scanned) errNoParam(t token) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.UndefinedParameter,
		Message:  "there is no parameter " + clip(s.text(t)),
		Position: s.position(t),
	}
}

// errJunk returns the error for a letter directly after a number or parameter.
func (s *scanned) errJunk(t token, what string) *pgerror.Error {
	end := int(t.end)
	for end < len(s.query) && isIdent(s.query[end]) {
		end++
	}
	return &pgerror.Error{
		Code:     pgerrcode.SyntaxError,
		Message:  fmt.Sprintf(`trailing junk after %s at or near "%s"`, what, clip(s.query[t.start:end])),
		Position: s.position(t),
	}
}

// errConflict returns the error for an option that is given twice.
func (p piece) errConflict(location int32) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.SyntaxError,
		Message:  "conflicting or redundant options",
		Position: position(p.query, int(p.base+location)),
	}
}

// maxQuoted bounds how much of a query an error message repeats.
const maxQuoted = 1000

// clip shortens a text for an error message, and removes partial characters. PostgreSQL's scanner can produce those:
// it reads 0é as a number followed by half a character.
func clip(text string) string {
	if len(text) <= maxQuoted {
		return strings.ToValidUTF8(text, "")
	}
	return strings.ToValidUTF8(text[:maxQuoted], "") + "…"
}

// Located converts the position in a planner's error to a position in the whole query.
func Located(stmt Statement, err error) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Position == 0 {
		return err
	}
	at := *told
	at.Position = stmt.Position(int32(told.Position - 1))
	return &at
}
