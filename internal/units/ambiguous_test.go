package units

import "testing"

// Six months that are read as six minutes would delete nearly everything.
func TestIsAmbiguous(t *testing.T) {
	for text, want := range map[string]bool{
		"6m": true, "6M": true, " 6 m ": true, "1.5m": true, "1y 6m": true, "6m 15d": true, "1 month 6m": true,
		"6min": false, "6 months": false, "6mon": false, "6ms": false, "7d": false,
		"1h30m": false, "6m0s": false, "P6M": false, "PT6M": false,
	} {
		if got := IsAmbiguous(text); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
