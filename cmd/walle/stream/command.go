// Package stream is the command walle stream, which lists, shows, creates, alters, trims and drops streams. It also
// has what other commands need to take a stream's name or a time as an argument.
//
// To test it: go test ./cmd/walle
package stream

import (
	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// Command returns the command walle stream.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "stream",
		Aliases: []string{"streams"},
		Short:   "List, show, create, alter, trim and drop streams",
		Example: `  walle stream create orders --retention 7d
  walle stream list
  walle stream show orders
  walle stream alter orders --lease 5s
  walle stream trim orders --keep 1000`,
	}
	cluster := new(client.Flags)
	cluster.Register(cmd.PersistentFlags())
	output.Register(cmd.PersistentFlags())
	cmd.AddCommand(listCommand(cluster), showCommand(cluster), createCommand(cluster), alterCommand(cluster),
		trimCommand(cluster), dropCommand(cluster))
	return cmd
}

// action is a subcommand that has a session. name is its argument, or empty.
type action func(cmd *cobra.Command, conn *pgx.Conn, name string) error

func (a action) on(cluster *client.Flags) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		name := append(args, "")[0]
		return cluster.Session(cmd.Context(), output.Warner(cmd), func(conn *pgx.Conn) error { return a(cmd, conn, name) })
	}
}
