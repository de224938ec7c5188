package pgerror

import "slices"

// At adds a position to an *Error that has none.
func At(err error, at int32) error {
	if e, ok := err.(*Error); ok {
		return e.At(at)
	}
	return err
}

// HasCode says whether err is an *Error with one of some codes.
func HasCode(err error, codes ...string) bool {
	e, ok := err.(*Error)
	return ok && slices.Contains(codes, e.Code)
}
