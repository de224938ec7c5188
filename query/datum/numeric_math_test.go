package datum

import (
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/apd/v3"
)

// TestArithmeticAround64Bits fails if a sum, difference or quotient is not that of exact fractions.
func TestArithmeticAround64Bits(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	draw := func() (*apd.Decimal, *big.Rat) {
		d := apd.New(int64(rng.Uint64())>>rng.IntN(64), -rng.Int32N(21))
		r, _ := new(big.Rat).SetString(FormatNumeric(d))
		return d, r
	}
	for range 10000 {
		a, x := draw()
		b, y := draw()
		check := func(op string, got *apd.Decimal, want *big.Rat, scale int) {
			if FormatNumeric(got) != want.FloatString(scale) {
				t.Fatalf("%s %s %s = %s, want %s", a, op, b, got, want.FloatString(scale))
			}
		}
		check("+", AddNumeric(a, b), new(big.Rat).Add(x, y), max(Scale(a), Scale(b)))
		check("-", SubNumeric(a, b), new(big.Rat).Sub(x, y), max(Scale(a), Scale(b)))
		if q, err := DivNumeric(a, b); err == nil {
			check("/", q, new(big.Rat).Quo(x, y), Scale(q))
		}
	}
}
