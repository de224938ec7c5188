// Package output prints the results of commands: as tables for people, in colour on a terminal, or as JSON Lines for
// scripts. Whatever it prints is free of control characters, so entries and names cannot send commands to a terminal.
//
// To test it: go test ./cmd/walle/internal/output
package output

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/quote"
)

// Printer is the standard output of a command.
type Printer struct {
	Out      io.Writer
	JSON     bool // the command has --json
	Terminal bool
	Color    bool
	Width    int  // the width that tables must fit; 0 means no limit
	Cut      bool // tables show only the beginning of a huge value
}

// Register adds --json to the flags of a command.
func Register(flags *pflag.FlagSet) {
	flags.Bool("json", false, "print JSON, one object on each line")
}

// RegisterFull adds --full to a command whose tables hold values of any size. Other commands never cut a value.
func RegisterFull(flags *pflag.FlagSet) {
	flags.Bool("full", false, "on a terminal, print each row on one line, and do not cut huge values")
}

// New returns the printer of a command whose flags are registered.
func New(cmd *cobra.Command) Printer {
	p := Printer{Out: cmd.OutOrStdout(), JSON: cmd.Flag("json").Value.String() == "true"}
	p.Terminal = terminal.Is(p.Out)
	p.Color = p.Terminal && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	if full := cmd.Flag("full"); p.Terminal && (full == nil || full.Value.String() == "false") {
		p.Width, p.Cut = terminal.Width(p.Out), full != nil
	}
	return p
}

// Warner returns a function that prints a message to the standard error of a command.
func Warner(cmd *cobra.Command) func(string) {
	return func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "walle:", quote.Lines(text)) }
}

// Style is a parameter of the terminal's "select graphic rendition" sequence.
type Style string

// The styles. Green is good, yellow needs attention, and red is broken.
const (
	Plain  Style = ""
	Bold   Style = "1"
	Faint  Style = "2"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
	Cyan   Style = "36"
)

// Cell is a piece of text, which may contain any bytes.
type Cell struct {
	Text  string
	Style Style
}

// Cell returns text in this style.
func (s Style) Cell(text string) Cell { return Cell{text, s} }

// paint styles text that is already escaped.
func (p Printer) paint(style Style, text string) string {
	if !p.Color || style == Plain || text == "" {
		return text
	}
	return "\x1b[" + string(style) + "m" + text + "\x1b[0m"
}

// Line prints one line.
func (p Printer) Line(style Style, text string) error {
	_, err := fmt.Fprintln(p.Out, p.paint(style, Escape(text)))
	return err
}

// Result prints the outcome of a change. It prints the given sentence or, with --json, the given value.
func (p Printer) Result(value any, sentence string) error {
	if p.JSON {
		return p.Object(value)
	}
	return p.Line(Plain, sentence)
}
