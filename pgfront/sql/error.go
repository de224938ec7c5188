package sql

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Err is what running the statement comes to.
func (u *Unsupported) Err() *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.FeatureNotSupported,
		Message:  u.What + " is not supported",
		Hint:     u.Hint,
		Position: position(u.query, u.offset),
	}
}

func (s *scanned) position(t token) int { return position(s.query, int(t.start)) }

// errSyntax is PostgreSQL's complaint about a token that nothing can begin or
// go on with.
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

// errJunk is about a letter right behind a number or parameter.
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

// errConflict is about an option that is given twice.
func (p piece) errConflict(location int32) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.SyntaxError,
		Message:  "conflicting or redundant options",
		Position: position(p.query, int(p.base+location)),
	}
}

// maxQuoted bounds how much of a query an error message repeats.
const maxQuoted = 1000

// clip shortens a text for a message. It leaves whole characters, which
// PostgreSQL's scanner does not: it takes 0é for a number and half a letter.
func clip(text string) string {
	if len(text) <= maxQuoted {
		return strings.ToValidUTF8(text, "")
	}
	return strings.ToValidUTF8(text[:maxQuoted], "") + "…"
}

// Located gives an error of the planner its place in the whole query.
func Located(stmt Statement, err error) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Position == 0 {
		return err
	}
	at := *told
	at.Position = stmt.Position(int32(told.Position - 1))
	return &at
}
