package tochar

import (
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/cockroachdb/apd/v3"
)

// The expected answers are those of PostgreSQL 15.

// TestFormatNumber fails if a template misplaces a digit or a sign, or prints a whole number differently by its type.
func TestFormatNumber(t *testing.T) {
	for _, c := range []struct{ value, template, want string }{
		{"1234.567", "9,999.99", " 1,234.57"},
		{"-1234.567", "9G999D9", "-1,234.6"},
		{"0.5", "999.99", "    .50"},
		{"0.5", "FM990.099", "0.5"},
		{"12", "0000", " 0012"},
		{"12345", "999", " ###"},
		{"-12", "999MI", " 12-"},
		{"12", "S999", " +12"},
		{"-12", "999S", " 12-"},
		{"-12", "999PR", " <12>"},
		{"12", "SG999", "+ 12"},
		{"12", "99V99", " 1200"},
		{"1999", "RN", "        MCMXCIX"},
		{"14", "FMrn", "xiv"},
		{"4000", "RN", "###############"},
		{"22", "99th", " 22nd"},
		{"113", "FM999TH", "113TH"},
		{"0.000123", "9.99EEEE", " 1.23e-04"},
		{"2.5", "9", " 3"},
		{"NaN", "999", " NaN"},
		{"7", `"No. "9`, "No.  7"},
		{"1", "9.9.9", "error 42601"},
		{"1", "S9MI", "error 42601"},
		{"1", "9V9.9", "error 42601"},
	} {
		v, _, err := apd.NewFromString(c.value)
		if err != nil {
			t.Fatal(err)
		}
		if got := answer(FormatNumeric(v, c.template)); got != c.want {
			t.Errorf("numeric %s as %s: %q, want %q", c.value, c.template, got, c.want)
		}
		n, err := strconv.ParseInt(c.value, 10, 64)
		if err != nil {
			continue
		}
		if got := answer(FormatInt(n, c.template, math.MaxInt64)); got != c.want {
			t.Errorf("bigint %s as %s: %q, want %q", c.value, c.template, got, c.want)
		}
		if got := answer(FormatFloat(float64(n), c.template, 15)); got != c.want {
			t.Errorf("float %s as %s: %q, want %q", c.value, c.template, got, c.want)
		}
	}
}

// TestParseNumber fails if to_number loses a digit or a sign.
func TestParseNumber(t *testing.T) {
	for _, c := range []struct{ text, template, want string }{
		{"12,454.8-", "99G999D9S", "-12454.8"},
		{"<564>", "999PR", "-564"},
		{"-0.01", "S9.99", "-0.01"},
		{"34-", "99MI", "-34"},
		{"1234", "99", "12"},
		{"1.239", "9.99", "1.23"},
		{"  42", "9999", "42"},
		{"42nd", "99th", "42"},
		{"abc", "999", "error 22P02"},
		{"XIV", "RN", "error 0A000"},
	} {
		v, err := ParseNumber(c.text, c.template)
		if got := answer(fmt.Sprint(v), err); got != c.want {
			t.Errorf("%q by %s: %q, want %q", c.text, c.template, got, c.want)
		}
	}
}
