package copying

import (
	"errors"
	"testing"
)

// A COPY into a full disk must report that, and not the hole that its later groups would leave.
func TestCopyReportsEarliestGroup(t *testing.T) {
	full, hole := errors.New("disk full"), errors.New("hole")
	var in copyGroups
	in.running.Add(4)
	in.answered(3, 1, hole)
	go func() {
		in.answered(2, 1, full)
		in.answered(1, 1, nil)
		in.answered(4, 1, hole)
	}()
	if err := in.outcome().failed; !errors.Is(err, full) {
		t.Fatal(err)
	}
}
