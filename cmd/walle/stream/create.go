package stream

import (
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/quote"
)

// creation holds the flags of walle stream create, except those that set options.
type creation struct {
	columns     string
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
  walle stream create audit --local-retention 1d
  walle stream create local --with 'regions={eu}'`,
		Args:              OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              action(c.run).on(cluster),
	}
	f := cmd.Flags()
	f.StringVar(&c.columns, "columns", "", "the stream's columns, as a `list` in SQL")
	f.String("key", "", "the `column` to index")
	registerOptions(f)
	f.BoolVar(&c.shared, "shared", false, "let any number of sessions append, without a claim")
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
		// With IF NOT EXISTS, the node warns of differences.
		compare := strings.Replace(statement, "CREATE STREAM", "CREATE STREAM IF NOT EXISTS", 1)
		if err := conn.PgConn().ExecParams(cmd.Context(), compare, nil, nil, nil, nil).Read().Err; err != nil {
			return err
		}
		return output.New(cmd).Result(result, "stream "+quote.Word(name)+" already exists")
	case err != nil:
		return err
	}
	return output.New(cmd).Result(result, "created stream "+quote.Word(name))
}

func (c *creation) statement(cmd *cobra.Command, name string) (string, error) {
	list, err := GivenOptions(cmd.Flags(), optionFlags...)
	if err != nil {
		return "", err
	}
	if c.shared {
		list = list.With("writers", "any")
	}
	statement := "CREATE STREAM " + SQL(name)
	if cmd.Flag("columns").Changed {
		statement += " (" + c.columns + "\n)" // the list may end with a comment
	}
	if len(list) > 0 {
		statement += " WITH " + list.SQL()
	}
	return statement, nil
}
