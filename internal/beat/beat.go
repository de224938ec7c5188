// Package beat times the periodic checks of a node so that they fall on the same instants. An idle node then wakes
// up once for all of them.
//
// To test it: go test ./internal/beat
package beat

import "time"

// After is like time.After, but fires at the nearest multiple of the period, so up to half a period earlier or later.
// In a loop it fires once in each period.
func After(period time.Duration) <-chan time.Time { return time.After(Next(period)) }

// Next returns for how long After would wait.
func Next(period time.Duration) time.Duration {
	now := time.Now()
	return now.Add(period).Round(period).Sub(now)
}
