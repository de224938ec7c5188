package consumers

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/internal/plural"
)

// selection is the parked entries that a command line names.
type selection struct {
	all bool
	ids []int64
}

func retryCommand(cluster *client.Flags) *cobra.Command {
	var s selection
	return s.register(&cobra.Command{
		Use:     "retry CONSUMER {ID… | --all}",
		Short:   "Deliver parked entries again, with all their attempts",
		Example: "  walle consumer retry mailer 17 23\n  walle consumer retry mailer --all",
		RunE:    action(s.retry).on(cluster),
	})
}

func skipCommand(cluster *client.Flags) *cobra.Command {
	var s selection
	cmd := s.register(&cobra.Command{
		Use:   "skip CONSUMER {ID… | --all}",
		Short: "Give parked entries up",
		Long:  "Give parked entries up. The command asks first; without a terminal it needs --yes.",
		RunE:  action(s.skip).on(cluster),
	})
	output.RegisterYes(cmd)
	return cmd
}

func (s *selection) register(cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = s.parse, Complete
	cmd.Flags().BoolVar(&s.all, "all", false, "all parked entries")
	return cmd
}

func (s *selection) parse(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || s.all == (len(args) > 1) {
		return fmt.Errorf("%s needs a consumer, and either ids or --all; walle consumer show lists the ids", cmd.CommandPath())
	}
	for _, arg := range args[1:] {
		id, err := strconv.ParseInt(arg, 10, 64)
		if err != nil {
			return fmt.Errorf("%q is not an entry's id", arg)
		}
		s.ids = append(s.ids, id)
	}
	return nil
}

func parkedEntries(n int) string {
	return output.Count(int64(n)) + " parked " + plural.Form(int64(n), "entry", "entries")
}

func (s *selection) retry(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	return s.change(cmd, conn, name, "RETRY", "retried")
}

func (s *selection) skip(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	which := parkedEntries(len(s.ids))
	if s.all {
		which = "all parked entries"
	}
	if err := confirm(cmd, conn, name, fmt.Sprintf("give up %s of consumer %q", which, name)); err != nil {
		return err
	}
	return s.change(cmd, conn, name, "SKIP", "skipped")
}

// change changes the entries that are parked. Like rm, it then fails if it was given others.
func (s *selection) change(cmd *cobra.Command, conn *pgx.Conn, name, verb, participle string) error {
	which, args := "$1", []any{s.ids}
	if s.all {
		which, args = "ALL", nil
	}
	rows, _ := conn.Query(cmd.Context(), verb+" CONSUMER "+identifier(name)+" PARKED "+which, args...)
	changed, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil {
		return err
	}
	var others []string
	for _, id := range s.ids {
		if !slices.Contains(changed, id) {
			others = append(others, output.ID(id))
		}
	}
	result := map[string]any{"consumer": name, participle: changed}
	err = output.New(cmd).Result(result, participle+" "+parkedEntries(len(changed)))
	if len(others) > 0 {
		return fmt.Errorf("not parked: %s", output.ShortList(others))
	}
	return err
}
