// Package consumers is the command walle consumer, which manages consumers and their unfinished entries.
//
// To test it: go test ./cmd/walle
package consumers

import (
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// Command returns the command walle consumer.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "consumer",
		Aliases: []string{"consumers"},
		Short:   "Manage consumers and their unfinished entries",
		Example: `  walle consumer create mailer orders --workers --retry-for 1d
  walle consumer list
  walle consumer show mailer
  walle consumer retry mailer --all`,
	}
	cluster := new(client.Flags)
	cluster.Register(cmd.PersistentFlags())
	output.Register(cmd.PersistentFlags())
	cmd.AddCommand(listCommand(cluster), showCommand(cluster), createCommand(cluster), restartCommand(cluster),
		alterCommand(cluster), pauseCommand(cluster), resumeCommand(cluster), postponeCommand(cluster), parkCommand(cluster),
		retryCommand(cluster), skipCommand(cluster), cancelCommand(cluster), runNowCommand(cluster), dropCommand(cluster))
	return cmd
}

// action is a subcommand that has a session. Its first argument is a consumer.
type action func(cmd *cobra.Command, conn *pgx.Conn, name string) error

func (a action) on(cluster *client.Flags) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return cluster.Session(cmd.Context(), output.Warner(cmd), func(conn *pgx.Conn) error { return a(cmd, conn, args[0]) })
	}
}

func oneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("%s needs the name of one consumer; walle consumer list shows them", cmd.CommandPath())
	}
	return nil
}

func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }

// Complete completes the first argument of a command with the names of consumers.
func Complete(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return stream.CompleteFrom("walle.consumers", cmd, args, prefix)
}
