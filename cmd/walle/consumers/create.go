package consumers

import (
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/quote"
)

// creation is the command line of walle consumer create, besides the flags of options.
type creation struct {
	stream               string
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
  walle consumer create mailer orders --workers --from end --timeout 1min`,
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
	f.String("timeout", "", "how long a silent worker keeps an entry, a `duration` (default: 30s)")
	f.String("max-attempts", "", "park an entry after this `number` of failures (default: 5)")
	f.String("retry-delay", "", "the `duration` before an entry's second attempt; it then doubles (default: 1s)")
	f.Bool("hold", false, "make the stream's retention wait for this consumer")
	f.StringArray("with", nil, "any other option of the consumer, as `name=value`; can be repeated")
	f.BoolVar(&c.ifNotExists, "if-not-exists", false, "succeed without a change if the stream has this consumer")
	return cmd
}

func (c *creation) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	options, err := stream.GivenOptions(cmd.Flags(), "timeout", "max-attempts", "retry-delay", "hold")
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
	_, err = conn.Exec(cmd.Context(), "CREATE CONSUMER "+definition)
	result := map[string]any{"consumer": name, "stream": c.stream, "created": err == nil}
	switch {
	case err == nil:
		return output.New(cmd).Result(result, "created consumer "+quote.Word(name))
	case c.ifNotExists && c.exists(cmd, conn, name):
		return output.New(cmd).Result(result, "consumer "+quote.Word(name)+" already exists")
	}
	return err
}

func (c *creation) exists(cmd *cobra.Command, conn *pgx.Conn, name string) bool {
	const query = "SELECT FROM walle.consumers WHERE name = $1 AND stream = $2"
	return conn.QueryRow(cmd.Context(), query, name, c.stream).Scan() == nil
}
