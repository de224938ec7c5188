package builtins

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/query/datum"
)

// BenchmarkPatterns measures ordinary patterns: for each of many rows, and for a statement with only one.
func BenchmarkPatterns(b *testing.B) {
	line := `203.0.113.7 - frank [10/Oct/2026:13:55:36 +0000] "GET /shop/cart?id=4711 HTTP/1.1" 200 2326 bob@example.com`
	test, replace := FnN(regexpLike), func(c *Call, v []Value) (Value, error) {
		return regexpReplace(c, []Value{v[0], v[1], datum.String("_"), datum.String("g")})
	}
	for _, c := range []struct {
		name          string
		call          FnN
		text, pattern string
	}{
		{"word", test, line, `cart`},
		{"absent", test, line, `timeout`},
		{"anchored", test, line, `^\d+\.`},
		{"check", test, "bob@example.com", `^[\w.]+@\w+\.[a-z]{2,}$`},
		{"choice", test, line, `(?i)error|fatal|panic`},
		{"dots", test, line, `.*GET.*404`},
		{"russian", test, "съешь же ещё этих мягких французских булок", `\w+ булок`},
		{"number", regexpMatch, line, `id=(\d+)`},
		{"address", regexpMatch, line, `(\w+)@(\w+)\.com`},
		{"date", regexpMatch, "2026-10-10", `^(\d+)-(\d+)-(\d+)$`},
		{"fields", regexpMatch, line, `^(\S+) \S+ (\S+) \[([^]]+)\] "(GET|POST) (\S+) [^"]*" (\d+) (\d+)`},
		{"context", regexpMatch, line, `.{0,30}cart.{0,30}`},
		{"blanks", replace, line, `\s+`},
	} {
		args := []Value{datum.String(c.text), datum.String(c.pattern)}
		for _, compiles := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/compiles=%v", c.name, compiles), func(b *testing.B) {
				call := &Call{Statement: &Statement{}}
				for b.Loop() {
					if compiles {
						call.Memo = Memo{}
					}
					if _, err := c.call(call, args); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
