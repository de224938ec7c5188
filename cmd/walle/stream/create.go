package stream

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/catalog/quote"
	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
)

// optionFlags are the options of CREATE STREAM that have flags of their own. The node checks their values.
var optionFlags = []struct{ name, usage string }{
	{"key", "the `column` to index"},
	{"replicas", "the `number` of nodes that hold a copy (default: 3)"},
	{"retention", "trim entries that are older than this `duration`, such as 7d"},
	{"retention-bytes", "trim the oldest entries beyond this `size`, such as 10GB"},
	{"lease", "how long a silent writer keeps its claim, a `duration` (default: 10s)"},
}

// creation is the flags of walle stream create, besides optionFlags.
type creation struct {
	columns     string
	with        []string
	shared      bool
	ifNotExists bool
}

func createCommand(cluster *client.Flags) *cobra.Command {
	var c creation
	cmd := &cobra.Command{
		Use:     "create STREAM",
		Aliases: []string{"add"},
		Short:   "Create a stream",
		Long:    "Create a stream. Without --columns, each of its entries is a string of bytes.",
		Example: `  walle stream create log --retention 7d
  walle stream create orders --columns 'customer text NOT NULL, amount numeric' --key customer
  walle stream create events --shared
  walle stream create local --with 'regions={eu}'`,
		Args:              OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              action(c.run).on(cluster),
	}
	f := cmd.Flags()
	f.StringVar(&c.columns, "columns", "", "the stream's columns, as a `list` in SQL")
	for _, option := range optionFlags {
		f.String(option.name, "", option.usage)
	}
	f.BoolVar(&c.shared, "shared", false, "let any number of sessions append, without a claim")
	f.StringArrayVar(&c.with, "with", nil, "any other option of CREATE STREAM, as `name=value`; can be repeated")
	f.BoolVar(&c.ifNotExists, "if-not-exists", false, "succeed without a change if the stream exists")
	return cmd
}

func (c *creation) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	statement, err := c.statement(cmd, name)
	if err != nil {
		return err
	}
	// The extended protocol takes a single statement, whatever --columns contains.
	err = conn.PgConn().ExecParams(cmd.Context(), statement, nil, nil, nil, nil).Read().Err
	result := map[string]any{"stream": name, "created": err == nil}
	switch {
	case c.ifNotExists && client.Code(err) == "42P07":
		return output.New(cmd).Result(result, "stream "+quote.Word(name)+" already exists")
	case err != nil:
		return err
	}
	return output.New(cmd).Result(result, "created stream "+quote.Word(name))
}

func (c *creation) statement(cmd *cobra.Command, name string) (string, error) {
	var options []string
	for _, option := range optionFlags {
		if f := cmd.Flag(option.name); f.Changed {
			options = append(options, strings.ReplaceAll(f.Name, "-", "_")+" = "+Literal(f.Value.String()))
		}
	}
	if c.shared {
		options = append(options, "writers = 'any'")
	}
	for _, assignment := range c.with {
		option, value, ok := strings.Cut(assignment, "=")
		if !ok || option == "" {
			return "", fmt.Errorf("--with: expected name=value, not %q", assignment)
		}
		options = append(options, pgx.Identifier{option}.Sanitize()+" = "+Literal(value))
	}
	statement := "CREATE STREAM " + SQL(name)
	if cmd.Flag("columns").Changed {
		statement += " (" + c.columns + "\n)" // the list may end with a comment
	}
	if len(options) > 0 {
		statement += " WITH (" + strings.Join(options, ", ") + ")"
	}
	return statement, nil
}
