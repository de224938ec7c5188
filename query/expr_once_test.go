package query

import (
	"fmt"
	"testing"
)

// TestNestedOperands does not end if each level of a form doubles its operand.
func TestNestedOperands(t *testing.T) {
	for _, form := range []string{
		"case %s when 0 then 0 when 1 then 1 end", "nullif(%s, 2)", "(%s between 1 and 2)::int", "(%s in (-g, g))::int",
		"((%s, g) > (0, 5))::int",
	} {
		e := "g"
		for range 40 {
			e = fmt.Sprintf(form, e)
		}
		if a := ask(memEnv(), "select "+e+" from generate_series(1, 1) g order by 1"); a.err != nil || a.rows[0][0] != "1" {
			t.Errorf("%s: %v, %v", form, a.rows, a.err)
		}
	}
}
