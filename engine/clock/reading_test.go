package clock

import (
	"testing"
	"time"
)

// Neither a slow answer nor a clock that is corrected may count as a difference of the clocks.
func TestSkew(t *testing.T) {
	for want, other := range map[time.Duration][]reading{
		0:                    {{machine: 3000, error: 4 * time.Millisecond}, {machine: origin(time.Hour.Microseconds())}},
		3 * time.Millisecond: {{machine: 3000, error: time.Millisecond}, {machine: -2000, error: time.Millisecond}},
	} {
		if got := skewOf(append(other, reading{}), 0); got != want {
			t.Errorf("%v: %v, want %v", other, got, want)
		}
	}
}
