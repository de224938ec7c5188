package server

import "testing"

// --memory must shrink a node's shares, and never raise them above what the machine has.
func TestMemoryFlag(t *testing.T) {
	if m := (&Config{Memory: 512 << 20}).memory(); m.Limit != 512<<20 || m.Queries > m.Limit/2 {
		t.Errorf("the shares of 512 MiB are %+v", m)
	}
	if got, want := (&Config{Memory: 1 << 60}).memory(), new(Config).memory(); got != want {
		t.Errorf("got %+v, want those of the machine: %+v", got, want)
	}
}
