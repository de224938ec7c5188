package appender

import (
	"fmt"
	"strings"
	"testing"
)

// TestMatcher fails if a group is missed or misplaced among entries that repeat parts of it.
func TestMatcher(t *testing.T) {
	for w := 2; w < 1<<6; w++ {
		for s := 2; s < 1<<9; s++ {
			wanted, stream := fmt.Sprintf("%b", w)[1:], fmt.Sprintf("%b", s)[1:]
			m, got := newMatcher([]rune(wanted)), -1
			if last := strings.IndexFunc(stream, m.next); last >= 0 {
				got = last - len(wanted) + 1
			}
			if want := strings.Index(stream, wanted); got != want {
				t.Fatalf("%s in %s: at %d, want %d", wanted, stream, got, want)
			}
		}
	}
}
