// Package pgerror defines the errors that clients see, in the form in which PostgreSQL reports them. The names of
// PostgreSQL's SQLSTATEs are in package pgerrcode. WALLE's own SQLSTATEs are defined here.
//
// To test it: go test ./query/pgerror
package pgerror

import (
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
)

// Fenced is the SQLSTATE of the error or notice that a writer gets after another writer has taken over its stream.
const Fenced = "WA001"

// StaleAttempt is the SQLSTATE of a claim whose token has already been used with the same or a greater attempt number.
const StaleAttempt = "WA002"

// Unverifiable is the SQLSTATE of a statement for which the node could not tell new rows from repeated ones.
const Unverifiable = "WA003"

// Diverged is the SQLSTATE of a position that is not in the history of its stream.
const Diverged = "WA004"

// Error is an error as PostgreSQL reports it to a client.
type Error struct {
	Code     string // SQLSTATE
	Message  string
	Detail   string
	Hint     string
	Context  string // where it happened, such as the line of a COPY's input
	Position int    // 1-based character of the statement, 0 if unknown

	// These fields name the objects that the error is about, so that a client can act on them.
	Schema, Table, Column, Constraint string
	// Facts are name=value pairs for programs. See WithFact.
	Facts string
	// Routine is the name of the PostgreSQL function that raises this error. It is set only where drivers rely on it.
	Routine string

	cause error // see WithCause
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Newf makes an Error from a SQLSTATE and a message.
func Newf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Unsupported returns the error for a feature of PostgreSQL that WALLE lacks.
func Unsupported(format string, args ...any) *Error {
	return Newf(pgerrcode.FeatureNotSupported, format+" is not supported", args...)
}

// Protocol is the error for a message that violates the protocol.
func Protocol(format string, args ...any) *Error {
	return Newf(pgerrcode.ProtocolViolation, format, args...)
}

func (e *Error) WithDetail(format string, args ...any) *Error {
	e.Detail = fmt.Sprintf(format, args...)
	return e
}

func (e *Error) WithHint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	return e
}

// WithCause lets errors.Is recognize the error by a sentinel. The client does not see the cause.
func (e *Error) WithCause(sentinel error) *Error {
	e.cause = sentinel
	return e
}

func (e *Error) Unwrap() error { return e.cause }

// Printable returns a copy with control characters escaped. Clients print errors as they are, and an error may quote
// names or entries that another role has written.
func (e *Error) Printable() *Error {
	out := *e
	out.Message, out.Detail = quote.Lines(e.Message), quote.Lines(e.Detail)
	out.Hint, out.Context = quote.Lines(e.Hint), quote.Lines(e.Context)
	return &out
}

// At sets the error's position from a byte offset of the parser, unless the error already has a position. The parser
// gives 0 both for the start of the text and for an unknown place, so an error at the very start has no position.
func (e *Error) At(location int32) *Error {
	if e.Position == 0 && location > 0 {
		e.Position = int(location) + 1
	}
	return e
}
