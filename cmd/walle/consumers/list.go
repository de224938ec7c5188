package consumers

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
)

func listCommand(cluster *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:     "list [STREAM]",
		Aliases: []string{"ls"},
		Short:   "List the consumers of a stream, or of all streams",
		Long: `List the consumers of a stream, or of all streams. A consumer's position is the
last entry that it has acknowledged, and its lag the number of entries after it.`,
		Example:           "  walle consumer list orders\n  walle consumer list --json | jq 'select(.lag > 1000)'",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: stream.Complete,
		RunE: func(cmd *cobra.Command, args []string) error {
			return cluster.Session(cmd.Context(), output.Warner(cmd), func(conn *pgx.Conn) error {
				objects, err := find(cmd.Context(), conn, args)
				if err != nil {
					return err
				}
				return output.List[stream.Consumer](output.New(cmd), objects, "There are no consumers.")
			})
		},
	}
}

// find returns all rows of walle.consumers, or those of one stream.
func find(ctx context.Context, conn *pgx.Conn, name []string) ([]json.RawMessage, error) {
	if len(name) == 0 {
		return client.Objects(ctx, conn, "SELECT * FROM walle.consumers ORDER BY stream, name")
	}
	var listed bool
	err := conn.QueryRow(ctx, "SELECT count(*) > 0 FROM walle.streams WHERE name = $1", name[0]).Scan(&listed)
	switch {
	case err != nil:
		return nil, err
	case !listed:
		return nil, stream.Missing(ctx, conn, name[0])
	}
	return client.Objects(ctx, conn, "SELECT * FROM walle.consumers WHERE stream = $1 ORDER BY name", name[0])
}
