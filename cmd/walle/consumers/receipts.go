package consumers

import (
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// settlement is a statement that ends deliveries, for scripts that run RECEIVE themselves.
type settlement struct {
	verb, participle string
	clause, value    string
	receipts         []string
}

func postponeCommand(cluster *client.Flags) *cobra.Command {
	s := settlement{verb: "POSTPONE", participle: "postponed", clause: "AFTER $2::text::interval"}
	cmd := s.command(cluster, "postpone", "Give received entries back, without using an attempt")
	cmd.Flags().StringVar(&s.value, "for", "0s", "the `duration` until they come again")
	return cmd
}

func parkCommand(cluster *client.Flags) *cobra.Command {
	s := settlement{verb: "PARK", participle: "parked", clause: "ERROR $2"}
	cmd := s.command(cluster, "park", "Park received entries at once")
	cmd.Flags().StringVar(&s.value, "error", "parked by walle consumer park", "the `text` that is shown as their error")
	return cmd
}

func (s *settlement) command(cluster *client.Flags, name, short string) *cobra.Command {
	return &cobra.Command{
		Use:   name + " CONSUMER RECEIPT…",
		Short: short,
		Long: short + ".\n\nThe receipts are those of RECEIVE. A command below walle work uses an exit code\n" +
			"instead: see walle work --" + name + "-on.",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("%s needs a consumer, and receipts from its RECEIVE", cmd.CommandPath())
			}
			s.receipts = args[1:]
			return nil
		},
		ValidArgsFunction: Complete,
		RunE:              action(s.run).on(cluster),
	}
}

func (s *settlement) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	rows, _ := conn.Query(cmd.Context(), s.verb+" CONSUMER "+identifier(name)+" RECEIPTS $1 "+s.clause, s.receipts, s.value)
	late, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (reason string, err error) {
		var id int64
		err = row.Scan(nil, &id, &reason)
		return fmt.Sprintf("entry %d (%s)", id, reason), err
	})
	if err != nil {
		return err
	}
	n := len(s.receipts) - len(late)
	err = output.New(cmd).Result(map[string]any{"consumer": name, s.participle: n}, s.participle+" "+entries(n, "received"))
	if len(late) > 0 {
		return fmt.Errorf("too late for %s", output.ShortList(late))
	}
	return err
}
