package consumers

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/plural"
)

// selection is a RETRY or SKIP statement, together with the entries that the command line selects for it.
type selection struct {
	verb, clause string
	state        string // the state of the entries that the statement changes
	participle   string

	all, running bool
	ids          []int64
}

func retryCommand(cluster *client.Flags) *cobra.Command {
	s := selection{verb: "RETRY", clause: "PARKED", state: "parked", participle: "retried"}
	return s.register(cluster, &cobra.Command{
		Use:     "retry CONSUMER {ID… | --all}",
		Short:   "Deliver parked entries again, with all their attempts",
		Example: "  walle consumer retry mailer 17 23\n  walle consumer retry mailer --all",
	})
}

func runNowCommand(cluster *client.Flags) *cobra.Command {
	s := selection{verb: "RETRY", clause: "DELAYED", state: "delayed", participle: "woke"}
	return s.register(cluster, &cobra.Command{
		Use:   "run-now CONSUMER {ID… | --all}",
		Short: "End the delay of entries that have failed or were postponed",
	})
}

func skipCommand(cluster *client.Flags) *cobra.Command {
	s := selection{verb: "SKIP", clause: "PARKED", state: "parked", participle: "skipped"}
	return s.register(cluster, &cobra.Command{
		Use:   "skip CONSUMER {ID… | --all}",
		Short: "Give parked entries up",
		Long:  "Give parked entries up. The command asks first; without a terminal it needs --yes.",
	})
}

func cancelCommand(cluster *client.Flags) *cobra.Command {
	s := selection{verb: "SKIP", clause: "ENTRIES", state: "waiting", participle: "cancelled"}
	cmd := s.register(cluster, &cobra.Command{
		Use:   "cancel CONSUMER ID…",
		Short: "Give waiting, delayed or scheduled entries up",
		Long: `Give waiting, delayed, scheduled or parked entries up, and with --running also
those that are with a worker. The command asks first; without a terminal it
needs --yes.`,
	})
	cmd.Flags().BoolVar(&s.running, "running", false, "also stop the handlers of running entries, at their next renewal")
	return cmd
}

func (s *selection) takesAll() bool { return s.clause != "ENTRIES" }

func (s *selection) register(cluster *client.Flags, cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction, cmd.RunE = s.parse, Complete, action(s.change).on(cluster)
	// The node's hints say what to do about the entries that the statement leaves unchanged.
	cmd.PreRun = func(*cobra.Command, []string) { cluster.Hints = true }
	if s.takesAll() {
		cmd.Flags().BoolVar(&s.all, "all", false, "all "+s.state+" entries")
	}
	if s.verb == "SKIP" {
		cmd.RunE = action(s.giveUp).on(cluster)
		output.RegisterYes(cmd)
	}
	return cmd
}

func (s *selection) parse(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) < 2 && !s.takesAll():
		return fmt.Errorf("%s needs a consumer, and the entry_id of each entry", cmd.CommandPath())
	case len(args) == 0 || s.all == (len(args) > 1):
		return fmt.Errorf("%s needs a consumer, and either ids or --all; walle consumer show lists the ids", cmd.CommandPath())
	}
	if s.running {
		s.state = "unfinished"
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

func entries(n int, state string) string {
	return output.Count(int64(n)) + " " + state + " " + plural.Form(int64(n), "entry", "entries")
}

func (s *selection) giveUp(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	which := entries(len(s.ids), s.state)
	if s.all {
		which = "all " + s.state + " entries"
	}
	if err := confirm(cmd, conn, name, fmt.Sprintf("give up %s of consumer %q", which, name)); err != nil {
		return err
	}
	return s.change(cmd, conn, name)
}

// change runs the statement, which changes only entries in s.state. Like rm, it processes what it can, and fails at
// the end if any given entry was in another state.
func (s *selection) change(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	which, args := "$1", []any{s.ids}
	if s.all {
		which, args = "ALL", nil
	}
	if s.running {
		which += " INCLUDING RUNNING"
	}
	rows, _ := conn.Query(cmd.Context(), s.verb+" CONSUMER "+identifier(name)+" "+s.clause+" "+which, args...)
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
	result := map[string]any{"consumer": name, s.participle: changed}
	err = output.New(cmd).Result(result, s.participle+" "+entries(len(changed), s.state))
	if len(others) > 0 {
		return fmt.Errorf("not %s: %s", s.state, output.ShortList(others))
	}
	return err
}
