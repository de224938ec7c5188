package consumers

import (
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/quote"
)

// creation holds the command line of walle consumer create, except for the flags that set options.
type creation struct {
	stream, where        string
	from                 start
	workers, ifNotExists bool
}

func createCommand(cluster *client.Flags) *cobra.Command {
	var c creation
	cmd := &cobra.Command{
		Use:     "create CONSUMER STREAM",
		Aliases: []string{"add"},
		Short:   "Create a consumer of a stream",
		Long:    "Create a consumer of a stream. Without --workers, it has one reader at a time.",
		Example: `  walle consumer create billing orders --hold
  walle consumer create mailer orders --workers --from end --retry-for 1d
  walle consumer create reminders events --workers --due run_at --where "kind IN ('order', 'trial')"`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || args[0] == "" || args[1] == "" {
				return errors.New("give a name and a stream: walle consumer create CONSUMER STREAM")
			}
			c.stream = args[1]
			return nil
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return stream.Complete(cmd, args[1:], prefix)
		},
		RunE: action(c.run).on(cluster),
	}
	c.from.register(cmd)
	f := cmd.Flags()
	f.BoolVar(&c.workers, "workers", false, "let any number of workers share the entries (readers = 'any')")
	f.String("due", "", "deliver no entry before the time in this `column`")
	f.StringVar(&c.where, "where", "", "deliver only entries that meet this SQL `condition`: column = value, or column IN (…)")
	registerOptions(f)
	f.BoolVar(&c.ifNotExists, "if-not-exists", false, "succeed without a change if the stream has this consumer")
	return cmd
}

func (c *creation) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	options, err := givenOptions(cmd.Flags())
	if err != nil {
		return err
	}
	if c.workers {
		options = options.With("readers", "any")
	}
	definition := identifier(name) + " ON " + stream.SQL(c.stream) + c.from.sql()
	if len(options) > 0 {
		definition += " WITH " + options.SQL()
	}
	if cmd.Flags().Changed("where") {
		definition += " WHERE " + c.where
	}
	create := func(verb string) error { // in the extended protocol, the condition cannot add a statement
		return conn.PgConn().ExecParams(cmd.Context(), verb+definition, nil, nil, nil, nil).Read().Err
	}
	err = create("CREATE CONSUMER ")
	result := map[string]any{"consumer": name, "stream": c.stream, "created": err == nil}
	switch {
	case err == nil:
		return output.New(cmd).Result(result, "created consumer "+quote.Word(name))
	case c.ifNotExists && c.exists(cmd, conn, name):
		if err := create("CREATE CONSUMER IF NOT EXISTS "); err != nil { // the node compares the definitions
			return err
		}
		return output.New(cmd).Result(result, "consumer "+quote.Word(name)+" already exists")
	}
	return err
}

func (c *creation) exists(cmd *cobra.Command, conn *pgx.Conn, name string) bool {
	const query = "SELECT FROM walle.consumers WHERE name = $1 AND stream = $2"
	return conn.QueryRow(cmd.Context(), query, name, c.stream).Scan() == nil
}
