package datadir

import "fmt"

// Refusal is the reason why a directory cannot be opened.
type Refusal uint8

const (
	Locked   Refusal = iota + 1 // another process, or another store of this one, has it open
	Foreign                     // it holds other files, or another node's data
	Newer                       // a later release wrote it
	Damaged                     // it is a WALLE directory, but broken
	Unusable                    // the system does not let this process use it
)

// Error means that a data directory cannot be opened.
type Error struct {
	Dir  string
	Kind Refusal
	Err  error
}

func (e *Error) Error() string {
	return fmt.Sprintf("data directory %s %v: %v", e.Dir, e.Kind, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

func (r Refusal) String() string {
	switch r {
	case Locked:
		return "is in use"
	case Foreign:
		return "is foreign"
	case Newer:
		return "has a newer format"
	case Damaged:
		return "is damaged"
	case Unusable:
		return "cannot be used"
	}
	return fmt.Sprintf("refusal %d", uint8(r))
}
