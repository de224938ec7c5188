package main

import (
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	integerType  = regexp.MustCompile(`^u?int\d*$`)
	leadingZeros = regexp.MustCompile(`^([-+]?)0+(\d)`)
)

// decimal is an integer flag for which 010 is ten. pflag would read it as an octal number.
type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	return d.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}

// readDecimal wraps each integer flag of a command and its subcommands in a decimal.
func readDecimal(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if integerType.MatchString(f.Value.Type()) {
			f.Value = decimal{f.Value}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		readDecimal(sub)
	}
}
