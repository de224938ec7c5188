package query

import (
	"context"
	"io"
	"os"

	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
)

// Source is one -c or -f of the command line.
type Source struct {
	Argument string
	IsFile   bool
}

// RegisterSources adds -c and -f. They share one list because they run in the order in which they are given.
func RegisterSources(flags *pflag.FlagSet, list *[]Source) {
	add := func(isFile bool) func(string) error {
		return func(argument string) error {
			*list = append(*list, Source{argument, isFile})
			return nil
		}
	}
	flags.FuncP("command", "c", "run this `statement`; can be repeated", add(false))
	flags.FuncP("file", "f", "run the statements of this `file`, or with - of the standard input; can be repeated", add(true))
}

// Read returns the statements of all sources.
func Read(ctx context.Context, sources []Source, stdin io.Reader, warn func(string)) (all []Statement, err error) {
	for _, source := range sources {
		statements, err := source.read(ctx, stdin)
		if err != nil {
			return nil, err
		}
		if len(statements) == 0 { // a failed walle schema leaves such a file
			warn(source.Argument + " has no statements")
		}
		all = append(all, statements...)
	}
	return all, nil
}

func (s Source) read(ctx context.Context, stdin io.Reader) ([]Statement, error) {
	switch {
	case !s.IsFile:
		return []Statement{{Text: s.Argument}}, nil
	case s.Argument == "-":
		return ReadScript("stdin", interrupt.Reader(ctx, stdin))
	}
	file, err := os.Open(s.Argument)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadScript(s.Argument, interrupt.Reader(ctx, file))
}
