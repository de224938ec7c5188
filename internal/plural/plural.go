// Package plural makes the words of a message agree with a number.
//
// To test it: go test ./internal/plural
package plural

import "fmt"

// Count returns n followed by the form that fits it: Count(n, "entry was", "entries were").
func Count[N ~int | ~int64 | ~uint64](n N, one, many string) string {
	return fmt.Sprintf("%d %s", n, Form(n, one, many))
}

// Form returns only the form that fits n.
func Form[N ~int | ~int64 | ~uint64](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}
