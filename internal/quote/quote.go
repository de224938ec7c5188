// Package quote puts names and other text from users into messages. A name in a hint stays one name when the hint
// is pasted into psql or a shell, and no text can send control sequences to the terminal of someone who reads it.
//
// To test it: go test ./internal/quote
package quote

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name returns a name as an SQL identifier, quoted if necessary.
func Name(name string) string {
	if isPlain(name) {
		return name
	}
	return Delimited(name)
}

// Delimited returns a name in double quotes. Control characters become Unicode escapes.
func Delimited(name string) string { return enclose(name, `"`) }

func enclose(text, mark string) string {
	text = strings.ReplaceAll(text, mark, mark+mark)
	if !strings.ContainsFunc(text, isControl) {
		return mark + text + mark
	}
	var b strings.Builder
	for _, r := range strings.ReplaceAll(text, `\`, `\\`) {
		if isControl(r) {
			fmt.Fprintf(&b, `\%04X`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return "U&" + mark + b.String() + mark
}

// Literal returns text as an SQL string constant. Control characters become Unicode escapes, so the constant keeps its
// value if a file's line endings are converted.
func Literal(text string) string { return enclose(text, "'") }

func isPlain(name string) bool {
	for i, c := range name {
		if c != '_' && (c < 'a' || c > 'z') && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return name != "" && !IsReserved(name)
}

// Word returns text as one argument of a shell command, quoted if necessary.
func Word(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.,/:@+", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(Line(text), "'", `'\''`) + "'"
}

// Line escapes all control characters, so that text stays on its line. Use it for text from another user.
func Line(text string) string { return escape(text, isControl) }

// Lines is like Line for a whole message: it keeps line feeds and tabs.
func Lines(text string) string {
	return escape(text, func(r rune) bool { return r != '\n' && r != '\t' && isControl(r) })
}

// isControl reports whether r is a control character, including those that change the direction of the following
// text.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r >= utf8.RuneSelf && unicode.Is(unicode.Bidi_Control, r)
}

// escape writes characters the way psql shows them in a table.
func escape(text string, escaped func(rune) bool) string {
	var b strings.Builder
	for {
		i := strings.IndexFunc(text, escaped)
		if i < 0 {
			return b.String() + text
		}
		b.WriteString(text[:i])
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r < utf8.RuneSelf:
			fmt.Fprintf(&b, `\x%02X`, r)
		default:
			fmt.Fprintf(&b, `\u%04X`, r)
		}
		text = text[i+size:]
	}
}
