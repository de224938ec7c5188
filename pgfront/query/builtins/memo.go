package builtins

import "strings"

// Memo is what a function has last compiled of an argument, such as a pattern. Most calls have the same one for all rows.
// The zero value is empty.
type Memo struct {
	text, flags string
	compiled    any
}

// memoized returns the result of compile, and calls it only if the previous text or flags were others. An argument is
// borrowed from its row, so both the memo and compile get copies: the next row would change them.
func memoized[T any](m *Memo, text, flags string, compile func(text, flags string) (T, error)) (T, error) {
	if kept, ok := m.compiled.(T); ok && m.text == text && m.flags == flags {
		return kept, nil
	}
	text, flags = strings.Clone(text), strings.Clone(flags)
	compiled, err := compile(text, flags)
	if err == nil {
		*m = Memo{text: text, flags: flags, compiled: compiled}
	}
	return compiled, err
}
