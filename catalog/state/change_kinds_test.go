package state

import "testing"

// An entry must be read as the kind of change that has written it.
func TestKindsHaveTheirNumbers(t *testing.T) {
	const last = 44
	for kind := range byte(255) {
		ch := newChange(kind)
		if known := 1 <= kind && kind <= last; known != (ch != nil) || (known && ch.kind() != kind) {
			t.Errorf("kind %d is read as %T", kind, ch)
		}
	}
}
