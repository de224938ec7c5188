// Package pgerror has the errors that clients see, as PostgreSQL reports them. Codes have their names from
// package pgerrcode; those that PostgreSQL does not have are here.
package pgerror

import (
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
)

// Fenced is the code of an append, or a notice, after another writer has taken the stream.
const Fenced = "WA001"

// StaleAttempt is the SQLSTATE of a claim whose token has been used with the same attempt, or a greater one.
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

	// What the error is about, as far as a client can act on it.
	Schema, Table, Column, Constraint string
	// Facts are name=value pairs for programs. See WithFact.
	Facts string
	// Routine is the function of PostgreSQL that has this error, where drivers look at that.
	Routine string
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Newf makes an Error from a SQLSTATE and a message.
func Newf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Unsupported is the error for what PostgreSQL has and WALLE has not.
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

// Printable returns a copy with control characters escaped. Clients print errors as they are, and an error may quote
// names or entries that another role has written.
func (e *Error) Printable() *Error {
	out := *e
	out.Message, out.Detail = quote.Lines(e.Message), quote.Lines(e.Detail)
	out.Hint, out.Context = quote.Lines(e.Hint), quote.Lines(e.Context)
	return &out
}

// At sets the position from a byte offset of the parser (-1 and 0 mean unknown or start;
// the parser gives 0 for both, so an error at the very start has no position).
func (e *Error) At(location int32) *Error {
	if e.Position == 0 && location > 0 {
		e.Position = int(location) + 1
	}
	return e
}
