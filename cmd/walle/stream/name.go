package stream

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// SQL returns a stream's name for a statement. Without its schema, a name such as pg_class would mean another relation.
func SQL(name string) string { return pgx.Identifier{"public", name}.Sanitize() }

// Literal returns text as a string constant.
func Literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// OneName accepts a command line whose only argument is a stream.
func OneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("%s needs the name of one stream; walle stream list shows them", cmd.CommandPath())
	}
	return nil
}

// Missing returns the error for a stream that walle.streams does not list. It queries the stream, so that the node's
// own error tells whether the stream does not exist or the role has no privilege.
func Missing(ctx context.Context, conn *pgx.Conn, name string) error {
	if _, err := conn.Exec(ctx, "SELECT FROM "+SQL(name)+" LIMIT 0"); err != nil {
		return err
	}
	return fmt.Errorf("stream %q does not exist", name)
}

// completionTimeout keeps shell completion from hanging when the cluster does.
const completionTimeout = 2 * time.Second

// Complete completes the first argument of a command with the names of streams, from the cluster that its flags name.
func Complete(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return CompleteFrom("walle.streams", cmd, args, prefix)
}

// CompleteFrom is Complete with the names in a system relation.
func CompleteFrom(relation string, cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	cluster := client.Flags{DSN: cmd.Flag("dsn").Value.String(), Certs: cmd.Flag("certs").Value.String()}
	var names []string
	_ = cluster.Session(ctx, nil, func(conn *pgx.Conn) (err error) { // a shell has no place for an error
		query := "SELECT name FROM " + relation + " WHERE starts_with(name, $1) ORDER BY name LIMIT 1000"
		rows, _ := conn.Query(ctx, query, prefix)
		names, err = pgx.CollectRows(rows, pgx.RowTo[string])
		return err
	})
	unprintable := func(name string) bool { return output.Escape(name) != name }
	return slices.DeleteFunc(names, unprintable), cobra.ShellCompDirectiveNoFileComp
}

// CompleteWithFiles is Complete for a command whose other arguments are files.
func CompleteWithFiles(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return Complete(cmd, args, prefix)
}
