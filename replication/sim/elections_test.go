package sim

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// On slow nodes a healthy leader must stay, a hung one must go, and a free stream must get a leader.
func TestLeaders(t *testing.T) {
	for seed := range longtest.Or[uint64](100, 1000) {
		if r := Run(Options{Seed: seed, Leaders: true}); r.Failure != nil {
			t.Errorf("go run ./tools/simulate -leaders -seeds %d: %v", seed, r.Failure)
		}
	}
}
