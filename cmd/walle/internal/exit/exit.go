// Package exit lets a command choose the program's exit code.
//
// To test it: go test ./cmd/walle
package exit

import "fmt"

// Error is an error with its own exit code. After any other error, including a wrong command line, the program exits
// with 1.
type Error struct {
	Code int
	Err  error // nil prints nothing: the command or its child process has already reported the failure
}

func (e *Error) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }
