// Package exit lets a command choose the program's exit code.
package exit

// Error is an error with its own exit code. After any other error, including a wrong command line, the program exits
// with 1.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }
