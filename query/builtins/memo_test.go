package builtins

import (
	"runtime"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
)

// TestMemoOutlivesRow fails if a row gets the pattern or the flags of the row that had its memory before.
func TestMemoOutlivesRow(t *testing.T) {
	var c Call
	row := make([]byte, 2)
	source, flags := datum.Bytes(row[:1]).Str(), datum.Bytes(row[1:]).Str()
	for _, next := range []struct {
		row     string
		matches bool
	}{{"ac", true}, {"Ac", false}, {"Ai", true}} {
		copy(row, next.row)
		p, err := compilePattern(&c, source, flags)
		if err != nil {
			t.Fatal(err)
		}
		if matches, err := p.Match(&Statement{}, "a"); err != nil || matches != next.matches {
			t.Errorf("the pattern %s with the flag %s has become %v (%v)", source, flags, p, err)
		}
		if again, _ := compilePattern(&c, next.row[:1], next.row[1:]); again != p {
			t.Errorf("%v was compiled twice", p)
		}
	}
}

// TestMemoLetsGoOfLongTexts fails if an idle plan keeps what it has compiled of a long text, or forgets a short one.
func TestMemoLetsGoOfLongTexts(t *testing.T) {
	for length, want := range map[int]int{shortText: 1, shortText + 1: 2} {
		var m Memo
		compilations := 0
		for range 2 {
			_, _ = memoized(&m, strings.Repeat("a", length), "", func(string, string) (bool, error) { compilations++; return true, nil })
			runtime.GC()
		}
		if compilations != want {
			t.Errorf("a text of %d bytes was compiled %d times, want %d", length, compilations, want)
		}
	}
}
