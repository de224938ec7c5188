package roundtrip

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// A value is in PostgreSQL's text format, unless its context says binary. nil is null.
type value = []byte

// dice is the source of all random choices of a case.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, list ...T) T { return list[d.IntN(len(list))] }

func shuffled[T any](d dice, list []T) []T {
	return mapped(d.Perm(len(list)), func(i int) T { return list[i] })
}

func mapped[T, U any](list []T, f func(T) U) []U {
	out := make([]U, len(list))
	for i, item := range list {
		out[i] = f(item)
	}
	return out
}

func filtered[T any](list []T, keep func(T) bool) (out []T) {
	for _, item := range list {
		if keep(item) {
			out = append(out, item)
		}
	}
	return out
}

func joined[T any](list []T, separator string, f func(T) string) string {
	return strings.Join(mapped(list, f), separator)
}

// A generator returns a value for row n, from 1 to 999,999. No other row gets that value, if the type has enough
// values.
type generator func(d dice, n int) string

// digits returns random digits, of which the last is not zero.
func (d dice) digits(count int) string {
	text := make([]byte, count)
	for i := range text {
		text[i] = byte('1' + d.IntN(9))
		if i < count-1 && d.oneIn(4) {
			text[i] = '0'
		}
	}
	return string(text)
}

// fraction returns a decimal point followed by the given number of digits. It returns "" if that number is 0.
func (d dice) fraction(places int) string { return strings.TrimSuffix("."+d.digits(places), ".") }

// numbers returns a generator of numbers that consist of the row's number, more random digits, and a fraction.
func numbers(more, places int) generator {
	return func(d dice, n int) string {
		return pick(d, "", "-") + strconv.Itoa(n) + d.digits(more) + d.fraction(places)
	}
}

func anyNumeric(d dice, n int) string { return numbers(pick(d, 2, 2, 30), d.IntN(7))(d, n) }
func smallint(d dice, n int) string   { return numbers(1, 0)(d, 1+n%3000) }
func float4(d dice, n int) string     { return numbers(0, 1)(d, 1+n%99_999) }
func boolean(d dice, _ int) string    { return pick(d, "t", "f") }
func letter(_ dice, n int) string     { return string(rune('a' + n%26)) }

// unusedOID returns an OID that names no object, so that the reg… types print it as a number.
func unusedOID(d dice, n int) string { return fmt.Sprintf("41%06d%s", n, d.digits(2)) }

// words returns a text of at most 20 characters, often with a character that some format has to escape.
func words(d dice, n int) string {
	awkward := pick(d, "-", "-", " ", "é", "日本", "🙂", "'", `"`, `\`, ",", "|", "\t", "\n", "\r\n", "{}", `\N`, "%s", "$1")
	return "w" + strconv.Itoa(n) + awkward + d.digits(1+d.IntN(8))
}

func paddedWords(d dice, n int) string { return fmt.Sprintf("%-20s", words(d, n)) }

func bytea(d dice, n int) string {
	return fmt.Sprintf(`\x%x%s`, words(d, n), pick(d, "", "00", "ff80"))
}

func uuid(d dice, n int) string { return fmt.Sprintf("%08x-00ab-4000-8000-%012x", d.Uint32(), n) }
func lsn(d dice, n int) string  { return fmt.Sprintf("%X/%X", d.Uint32(), n) }

func inet(d dice, n int) string {
	return pick(d, strings.TrimSuffix(cidr(d, n), "/32"), fmt.Sprintf("2001:db8::%x:%x/64", 1+n>>16, n&0xffff))
}

func cidr(d dice, n int) string {
	return fmt.Sprintf("%d.%d.%d.%d/32", 1+d.IntN(200), n>>16, n>>8&0xff, n&0xff)
}

func date(d dice, n int) string {
	return time.Date(1999, 12, 2*n+d.IntN(2), 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

func times(places int) generator {
	return func(d dice, n int) string {
		return time.Unix(int64(n)*3607, 0).UTC().Format(time.TimeOnly) + d.fraction(places)
	}
}

func timestamps(places int, zone string) generator {
	return func(d dice, n int) string { return date(d, n) + " " + times(places)(d, n) + zone }
}

func intervals(places int) generator {
	return func(d dice, n int) string {
		return fmt.Sprintf("%s%d days %s", pick(d, "", "2 years 3 mons "), n+1, times(places)(d, n))
	}
}

func months(d dice, n int) string { return fmt.Sprintf("%d years %d mons", n+1, 2+d.IntN(10)) }

func document(d dice, n int) string {
	text := jsonString(words(d, n))
	return pick(d, fmt.Sprintf(`{"a": %s, "bb": [%s, null, true]}`, anyNumeric(d, n), text), "["+text+", {}]", strconv.Itoa(n))
}

func jsonpath(d dice, n int) string { return fmt.Sprintf(`$."k%d"[%d]`, n, d.IntN(100)) }

// withExtraDigit adds a digit to a number or a time. The column rounds the result back to the original value.
func withExtraDigit(text string) string {
	number := strings.TrimSuffix(text, "+00")
	zone := text[len(number):]
	if !strings.Contains(number, ".") {
		number += "."
	}
	return number + "4" + zone
}
