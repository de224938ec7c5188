package replication

import "fmt"

// A Violation is a broken invariant: a bug in this program, or a disk that returns wrong data.
// The machine panics with it, and the node stops, so that the error does not spread.
type Violation struct {
	Invariant string // "I5"
	Detail    string
}

func (v Violation) Error() string { return "invariant " + v.Invariant + " broken: " + v.Detail }

// must panics with a Violation if ok is false. The arguments are evaluated even when ok is true. So code that runs for
// every entry or message should test the condition itself, and call the function violated.
func must(ok bool, invariant, format string, args ...any) {
	if !ok {
		violated(invariant, format, args...)
	}
}

// violated panics with a Violation.
func violated(invariant, format string, args ...any) {
	panic(Violation{Invariant: invariant, Detail: fmt.Sprintf(format, args...)})
}
