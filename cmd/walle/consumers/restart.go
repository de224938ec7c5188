package consumers

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// start is the value of --from: an entry's id, "end", or empty for the oldest entry.
type start string

func (s *start) register(cmd *cobra.Command) {
	cmd.Flags().Var(s, "from", "the first entry to read: its `id`, or end for only new ones (default: the oldest)")
}

func (s *start) Set(text string) error {
	if _, err := strconv.ParseUint(text, 10, 63); err != nil && text != "end" {
		return errors.New("expected an entry's id, or end")
	}
	*s = start(text)
	return nil
}

func (s *start) String() string { return string(*s) }
func (s *start) Type() string   { return "id" }

func (s *start) sql() string {
	if *s == "" {
		return ""
	}
	return " FROM " + s.String()
}

func restartCommand(cluster *client.Flags) *cobra.Command {
	var from start
	cmd := &cobra.Command{
		Use:   "restart CONSUMER",
		Short: "Move a consumer's position, to repeat or to skip entries",
		Long: `Move a consumer's position, to repeat or to skip entries. Its deliveries and
parked entries are forgotten. The command asks first; without a terminal it
needs --yes.`,
		Example:           "  walle consumer restart billing --from 1200",
		Args:              oneName,
		ValidArgsFunction: Complete,
		RunE:              action(from.restart).on(cluster),
	}
	from.register(cmd)
	output.RegisterYes(cmd)
	return cmd
}

func (s *start) restart(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	deed := "continue from entry " + s.String()
	switch *s {
	case "":
		deed = "deliver all entries again"
	case "end":
		deed = "skip all present entries"
	}
	if err := confirm(cmd, conn, name, fmt.Sprintf("%s for consumer %q", deed, name)); err != nil {
		return err
	}
	return alter("RESTART"+s.sql(), "restarted")(cmd, conn, name)
}
