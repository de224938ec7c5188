package builtins

import (
	"strings"
	"weak"
)

// Memo is what a function has last compiled of an argument, such as a pattern. Most calls have the same one for all rows.
// The zero value is empty.
//
// A memo lasts as long as its plan, whose price does not include it, and may be hundreds of times as large as its text. So
// what is compiled of a long text lasts only until the next collection of garbage.
type Memo struct {
	short *compilation
	long  weak.Pointer[compilation]
}

// shortText is the length up to which a memo keeps a text for good.
const shortText = 256

type compilation struct {
	text, flags string
	result      any
}

// memoized returns the result of compile, and calls it only if the previous text or flags were others. An argument is
// borrowed from its row, so both the memo and compile get copies: the next row would change them.
func memoized[T any](m *Memo, text, flags string, compile func(text, flags string) (T, error)) (T, error) {
	last := m.short
	if last == nil {
		last = m.long.Value()
	}
	if last != nil && last.text == text && last.flags == flags {
		if kept, ok := last.result.(T); ok {
			return kept, nil
		}
	}
	text, flags = strings.Clone(text), strings.Clone(flags)
	compiled, err := compile(text, flags)
	if err != nil {
		return compiled, err
	}
	last = &compilation{text, flags, compiled}
	if len(text)+len(flags) <= shortText {
		*m = Memo{short: last}
	} else {
		*m = Memo{long: weak.Make(last)}
	}
	return compiled, nil
}
