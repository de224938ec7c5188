package consumers

import (
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/quote"
)

// registerOptions adds the flags of the options that can be changed.
func registerOptions(f *pflag.FlagSet) {
	f.String("timeout", "", "how long a silent worker keeps an entry, a `duration` (default: 30s)")
	f.String("max-attempts", "", "park an entry after this `number` of failures (default: 5)")
	f.String("retry-for", "", "but not before it has been failing for this `duration`, such as 1d")
	f.String("retry-delay", "", "the `duration` before an entry's second attempt; it then doubles (default: 1s)")
	f.String("max-in-flight", "", "the `number` of entries that all workers together may have (default: no limit)")
	f.Bool("hold", false, "keep the entries that it needs from retention and trims (default: true for workers)")
	f.StringArray("with", nil, "any other option of the consumer, as `name=value`; can be repeated")
}

func givenOptions(f *pflag.FlagSet) (stream.Options, error) {
	return stream.GivenOptions(f, "timeout", "max-attempts", "retry-for", "retry-delay", "max-in-flight", "hold", "due")
}

func alterCommand(cluster *client.Flags) *cobra.Command {
	var set stream.Options
	var reset []string
	cmd := &cobra.Command{
		Use:   "alter CONSUMER",
		Short: "Change the options of a consumer",
		Example: `  walle consumer alter mailer --max-in-flight 10 --retry-for 1d
  walle consumer alter mailer --reset max-in-flight`,
		Args: func(cmd *cobra.Command, args []string) (err error) {
			switch set, err = givenOptions(cmd.Flags()); {
			case err != nil:
				return err
			case (len(set) == 0) == (len(reset) == 0):
				return errors.New("give either options to set, or --reset; walle consumer alter --help lists them")
			}
			return oneName(cmd, args)
		},
		ValidArgsFunction: Complete,
		RunE: func(cmd *cobra.Command, args []string) error {
			return alter(stream.SetOrReset(set, reset), "altered").on(cluster)(cmd, args)
		},
	}
	registerOptions(cmd.Flags())
	cmd.Flags().StringSliceVar(&reset, "reset", nil, "give these `options` their defaults")
	return cmd
}

func pauseCommand(cluster *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "pause CONSUMER", Short: "Stop the deliveries; workers finish what they have, and wait",
		Args: oneName, ValidArgsFunction: Complete, RunE: alter("PAUSE", "paused").on(cluster),
	}
}

func resumeCommand(cluster *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "resume CONSUMER", Short: "End a pause",
		Args: oneName, ValidArgsFunction: Complete, RunE: alter("RESUME", "resumed").on(cluster),
	}
}

// alter runs ALTER CONSUMER with a clause.
func alter(clause, participle string) action {
	return func(cmd *cobra.Command, conn *pgx.Conn, name string) error {
		if _, err := conn.Exec(cmd.Context(), "ALTER CONSUMER "+identifier(name)+" "+clause); err != nil {
			return err
		}
		return output.New(cmd).Result(map[string]any{"consumer": name, participle: true}, participle+" consumer "+quote.Word(name))
	}
}
