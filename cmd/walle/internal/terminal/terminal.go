// Package terminal shows the progress of a command, on a terminal or in a log.
//
// To test it: go test ./cmd/walle/internal/terminal
package terminal

import (
	"io"
	"os"

	"golang.org/x/term"
)

// Is reports whether w is a terminal.
func Is(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// IsInput reports whether r is a terminal.
func IsInput(r io.Reader) bool {
	file, ok := r.(*os.File)
	return ok && Is(file)
}

// Width returns the number of columns of the terminal w. It is 0 if w is no terminal, or does not tell.
func Width(w io.Writer) int {
	if file, ok := w.(*os.File); ok {
		if columns, _, err := term.GetSize(int(file.Fd())); err == nil {
			return columns
		}
	}
	return 0
}

// fit cuts text so that it does not wrap on the terminal w, because a carriage return cannot overwrite a wrapped line.
func fit(w io.Writer, text []rune) []rune {
	if columns := Width(w); columns > 0 {
		return text[:min(len(text), columns-1)]
	}
	return text
}
