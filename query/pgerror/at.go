package pgerror

import "slices"

// At adds a position to err if it is an *Error without a position.
func At(err error, at int32) error {
	if e, ok := err.(*Error); ok {
		return e.At(at)
	}
	return err
}

// HasCode reports whether err is an *Error with one of the given codes.
func HasCode(err error, codes ...string) bool {
	e, ok := err.(*Error)
	return ok && slices.Contains(codes, e.Code)
}
