package datadir

import (
	"testing"

	"github.com/walle-log/walle/tools/fuzztest"
)

// Only a stamp exactly as String writes it is accepted.
func FuzzParseStamp(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add(stamp{format: 1, identity: Identity{NodeID: 12345, Name: "n \"1\"\n", Cluster: 7}, created: true}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parseStamp([]byte(text)); err == nil && s.String() != text {
			t.Fatalf("%q is taken for %q", text, s)
		}
	})
}
