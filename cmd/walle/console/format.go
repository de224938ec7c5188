package console

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/size"
)

// unknown stands for a null.
const unknown = "–"

// templateFuncs returns the functions for templates. They also accept pointers, because most columns of the system
// relations can be null.
func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"number": orUnknown(number),
		"bytes":  orUnknown(size.Text[int64]),
		"millis": orUnknown(func(ms int64) string { return duration(time.Duration(ms) * time.Millisecond) }),
		"ago":    orUnknown(func(t time.Time) string { return duration(max(0, time.Since(t)).Truncate(time.Second)) }),
		"until":  orUnknown(func(t time.Time) string { return duration(max(0, time.Until(t)).Truncate(time.Second)) }),
		"time":   orUnknown(func(t time.Time) string { return t.UTC().Format(time.DateTime) }),
		"count":  func(n int64, one, many string) string { return number(n) + " " + plural.Form(n, one, many) },
		"join":   strings.Join,
		"list":   func(items ...any) []any { return items },
		"link":   params{}.Link,

		"visible": visible,
		"lines":   func(text string) verbatim { return verbatim(printable(text)) },
		"exact":   func(text string) verbatim { return verbatim(text) }, // for values that a form sends back to the console
	}
}

func orUnknown[T any](format func(T) string) func(any) string {
	return func(value any) string {
		if p, ok := value.(*T); ok && p != nil {
			value = *p
		}
		if v, ok := value.(T); ok {
			return format(v)
		}
		return unknown
	}
}

// number separates thousands: 1,234,567.
func number(n int64) string {
	digits := strconv.FormatInt(n, 10)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// duration rounds to a tenth of the largest unit that fits: 250 ms, 7.5 s, 3 min.
func duration(d time.Duration) string {
	unit, name := time.Second, "s"
	switch {
	case d >= 48*time.Hour:
		unit, name = 24*time.Hour, "d"
	case d >= time.Hour:
		unit, name = time.Hour, "h"
	case d >= time.Minute:
		unit, name = time.Minute, "min"
	case d > 0 && d < time.Second:
		unit, name = time.Millisecond, "ms"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(d)/float64(unit)), ".0") + " " + name
}
