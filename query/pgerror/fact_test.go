package pgerror

import "testing"

// TestWithFact fails if facts are lost or repeated, or if they change an error that other sessions share.
func TestWithFact(t *testing.T) {
	shared := Newf("00000", "done").WithFact("rows", 1)
	got := shared.WithFact("rows_unknown", uint64(2)).WithFact("final", true).WithFact("rows", 3)
	if want := "rows_unknown=2 final=true rows=3"; got.Facts != want {
		t.Errorf("facts %q, want %q", got.Facts, want)
	}
	if shared.Facts != "rows=1" {
		t.Errorf("the original has %q", shared.Facts)
	}
}
