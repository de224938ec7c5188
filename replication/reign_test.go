package replication

import (
	"slices"
	"strings"
	"testing"
	"testing/quick"
	"unicode/utf8"
)

// TestReignsAreBounded fails if a list outgrows its limit, keeps others than the newest reigns, or changes one.
func TestReignsAreBounded(t *testing.T) {
	var list Reigns
	var want []Reign
	for term := range Term(100) {
		r := Reign{
			FirstTerm: term, LastTerm: term + 1, Claim: ClaimID{Node: 1 << 63, Nonce: 1 << 63}, Moves: 2, First: 1 << 30,
			Writer: "seats-7d9f8:8080", Claimant: Claimant{Role: "seats", Address: "10.1.2.3:54321", Service: "seats", SharesSession: true},
			Began: 18e14, Ended: 19e14, Ending: EndingExpired,
		}
		list, want = list.with(r), slices.Insert(want, 0, r)
	}
	if got := slices.Collect(list.All()); len(list) > ReignsMax || len(got) < 20 || !slices.Equal(got, want[:len(got)]) {
		t.Errorf("%d bytes: %v", len(list), list)
	}
	long, _, _ := list.with(Reign{Writer: "x" + strings.Repeat("é", 2000)}).split()
	if len(long.Writer) != reignTextMax-1 || !utf8.ValidString(long.Writer) {
		t.Errorf("a long name has become %q", long.Writer)
	}
}

// TestMalformedReigns fails if bytes that are no list could stop a node, or hide a new reign.
func TestMalformedReigns(t *testing.T) {
	keeps := func(junk []byte) bool {
		list := Reigns(junk).upTo(7).ended(ClaimID{}, EndingForced, 0).with(Reign{Writer: "anna"})
		return slices.Collect(list.All())[0] == Reign{Writer: "anna"}
	}
	if err := quick.Check(keeps, nil); err != nil {
		t.Error(err)
	}
}
