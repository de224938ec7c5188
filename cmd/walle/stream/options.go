package stream

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/pflag"
)

// option is an option of a stream or a consumer. The node checks its name and its value.
type option struct{ name, value string }

// Options is the list of a WITH or a SET.
type Options []option

// With returns the list with one more option.
func (list Options) With(name, value string) Options { return append(list, option{name, value}) }

// optionFlags are the flags that are named after options of a stream.
var optionFlags = []string{"key", "replicas", "retention", "retention-bytes", "local-retention", "local-bytes", "lease"}

// registerOptions adds flags for the options that both CREATE STREAM and ALTER STREAM can set.
func registerOptions(f *pflag.FlagSet) {
	f.String("replicas", "", "the `number` of nodes that hold a copy (default: 3)")
	f.String("retention", "", "trim entries that are older than this `duration`, such as 7d")
	f.String("retention-bytes", "", "trim the oldest entries beyond this `size`, such as 10GB")
	f.String("local-retention", "", "move entries that are older than this `duration` to the cluster's archive")
	f.String("local-bytes", "", "move the oldest entries beyond this `size` to the cluster's archive")
	f.String("lease", "", "how long a silent writer keeps its claim, a `duration` (default: 10s)")
	f.StringArray("with", nil, "any other option of the stream, as `name=value`; can be repeated")
}

// GivenOptions returns the options on the command line: those of the named flags, and of --with.
func GivenOptions(flags *pflag.FlagSet, names ...string) (list Options, err error) {
	for _, name := range names {
		if flags.Changed(name) {
			list = append(list, option{optionName(name), flags.Lookup(name).Value.String()})
		}
	}
	for _, assignment := range flags.Lookup("with").Value.(pflag.SliceValue).GetSlice() {
		name, value, ok := strings.Cut(assignment, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--with: expected name=value, not %q", assignment)
		}
		list = append(list, option{optionName(name), value})
	}
	return list, nil
}

// optionName turns the name of a flag, such as retention-bytes, into the name of its option.
func optionName(name string) string { return strings.ReplaceAll(name, "-", "_") }

// SQL returns the list in parentheses.
func (list Options) SQL() string {
	var assignments []string
	for _, o := range list {
		assignments = append(assignments, pgx.Identifier{o.name}.Sanitize()+" = "+Literal(o.value))
	}
	return "(" + strings.Join(assignments, ", ") + ")"
}
