// Package units has the rule for the unit of a period after which data is deleted. Statements and commands share
// it.
//
// To test it: go test ./internal/units
package units

import "regexp"

var (
	unitM = regexp.MustCompile(`(?i)[0-9.]\s*m($|[^a-z])`)
	// clockTime matches a period in which the unit m clearly means minutes, because hours precede it or seconds follow
	// it.
	clockTime = regexp.MustCompile(`(?i)[0-9]\s*h\s*[0-9.]+\s*m|m\s*[0-9.]+\s*s|^\s*P`) // ISO 8601 has its own rule
)

// IsAmbiguous reports whether a period has the unit m or M, which people write for both minutes and months. The unit
// is not ambiguous next to hours or seconds, as in Go's durations 1h30m and 6m0s.
func IsAmbiguous(text string) bool { return unitM.MatchString(text) && !clockTime.MatchString(text) }
