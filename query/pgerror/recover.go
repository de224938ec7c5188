package pgerror

import (
	"runtime/debug"

	"github.com/jackc/pgerrcode"
)

// Recover is deferred to turn a panic into an error of the statement: a bug in one expression must
// not take down the node and the streams it serves. A panic with an *Error is no bug, and becomes that error.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case *Error:
		*err = p
	default:
		*err = Newf(pgerrcode.InternalError, "internal error in a query: %v", p).WithDetail("%s", debug.Stack())
	}
}
