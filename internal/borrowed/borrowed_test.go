package borrowed

import "testing"

// TestEndOfLoan fails unless kept bytes are garbage in the race build, and the lender's own memory in other builds.
func TestEndOfLoan(t *testing.T) {
	want := "second, one"
	if Checked {
		want = "\xfd\xfd\xfd\xfd\xfd\xfd, \xfd\xfd\xfd"
	}
	buf := []byte("first!")
	next := append(Reuse(buf), "second"...)

	var loan Loan
	whole := []byte("onetwo")
	one, two := loan.Lend(whole[:3]), loan.Lend(whole[3:])

	if got := string(buf) + ", " + string(one); got != want {
		t.Errorf("the kept bytes are %q, want %q", got, want)
	}
	if string(next) != "second" || string(two) != "two" || string(whole) != "onetwo" {
		t.Errorf("bytes that are still valid have become %q, %q and %q", next, two, whole)
	}
	if loan.Lend(nil) != nil || loan.Lend([]byte{}) == nil {
		t.Error("a loan confuses null with empty bytes")
	}
}
