// Package size parses and formats sizes in bytes.
//
// To test it: go test ./internal/size
package size

import (
	"fmt"
	"strconv"
	"strings"
)

// Bytes is a size in bytes. It is a pflag.Value.
type Bytes int64

// units lists the units of sizes, the longest names first. As in PostgreSQL, kB and MB are powers of 1024.
var units = []struct {
	name string
	size float64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1 << 10}, {"MB", 1 << 20}, {"GB", 1 << 30}, {"TB", 1 << 40}, {"B", 1},
}

// Parse parses a positive number with or without a unit, such as "1.5GB" or "512 MiB". Flags and the options of
// statements all use it.
func Parse(text string) (Bytes, bool) {
	number, unit := strings.TrimSpace(text), 1.0
	for _, u := range units {
		if rest, ok := strings.CutSuffix(number, u.name); ok {
			number, unit = strings.TrimSpace(rest), u.size
			break
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil { // PostgreSQL's settings may be hexadecimal
		n, err = strconv.ParseFloat(number+"p0", 64)
	}
	n *= unit
	return Bytes(n), err == nil && n >= 1 && n <= 1<<62
}

// Set is Parse for a flag.
func (b *Bytes) Set(text string) error {
	n, ok := Parse(text)
	if !ok {
		return fmt.Errorf("%q is not a size such as 512MiB", text)
	}
	*b = n
	return nil
}

func (b *Bytes) String() string {
	for i := 3; i >= 0; i-- {
		if unit := Bytes(units[i].size); *b >= unit && *b%unit == 0 {
			return fmt.Sprintf("%d%s", *b/unit, units[i].name)
		}
	}
	return strconv.FormatInt(int64(*b), 10)
}

func (b *Bytes) Type() string { return "size" }

// Text formats a number of bytes with three significant digits, such as "1.5 MiB".
func Text[N int | int64 | uint64 | float64](bytes N) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	n, i := float64(bytes), 0
	for n >= 1024 && i < len(units)-1 {
		n /= 1024
		i++
	}
	if n >= 999.5 { // %.3g would write an exponent
		return fmt.Sprintf("%.0f %s", n, units[i])
	}
	return fmt.Sprintf("%.3g %s", n, units[i])
}
