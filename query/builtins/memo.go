package builtins

import (
	"strings"
	"weak"
)

// Memo caches what a function has last compiled from an argument, such as a pattern. Most calls use the same argument
// for all rows. The zero value is empty.
//
// A memo lives as long as its plan, but its memory is not charged to the plan. A compiled value can be hundreds of times
// larger than its text. To bound the uncharged memory, the value for a long text is kept only until the next garbage
// collection.
type Memo struct {
	short *compilation
	long  weak.Pointer[compilation]
}

// shortText is the greatest length of a text whose compiled value survives garbage collections.
const shortText = 256

type compilation struct {
	text, flags string
	result      any
}

// memoized returns the result of compile, and calls compile only if the text or the flags differ from the previous
// call. It first copies the text and the flags, because an argument points into its row's memory, which the next row
// overwrites.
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
