package explore

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestSmall_Slow exhausts the small scopes. If it fails, it prints the actions that make the
// protocol break a guarantee.
func TestSmall_Slow(t *testing.T) {
	longtest.Slow(t)
	for i, s := range Small() {
		t.Run(s.Name, func(t *testing.T) {
			if i >= 5 {
				longtest.Only(t)
			}
			r, err := Search(s, Options{Cores: 2, Worlds: 5_000_000}) // a counter without a limit would never end
			if err != nil {
				t.Fatal(err)
			}
			if r.Failure != nil {
				t.Fatalf("%v\n%s", r.Failure, strings.Join(r.Path, "\n"))
			}
			if !r.Exhausted {
				t.Fatalf("not exhausted: %s", r.Stopped)
			}
			t.Logf("%d worlds, depth %d", r.Worlds, r.Depth)
		})
	}
}
