// Package writers is the command walle leader, which shows the writers of streams.
//
// To test it: go test ./cmd/walle
package writers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// Command returns the command walle leader.
func Command() *cobra.Command {
	var cluster client.Flags
	var watch bool
	cmd := &cobra.Command{
		Use:     "leader [flags] [STREAM]",
		Aliases: []string{"leaders"},
		Short:   "Show who leads a stream, or all streams",
		Long: `Show the leader of a stream, which is the writer that holds its claim, and the
standbys in the order of their turns. Without a stream, show all leaders. The
answer is a hint: only its claim tells a program that it leads.`,
		Example: `  walle leader
  walle leader jobs --watch
  walle leader jobs --json | jq -r .writer`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: stream.Complete,
		RunE: func(cmd *cobra.Command, args []string) error {
			if watch {
				return output.New(cmd).WhileRead(cmd.Context(), func(ctx context.Context) error {
					if len(args) == 0 {
						return watchAll(ctx, cmd, cluster)
					}
					return watchOne(ctx, cmd, cluster, args[0])
				})
			}
			return cluster.Session(cmd.Context(), output.Warner(cmd), func(conn *pgx.Conn) error {
				objects, err := find(cmd.Context(), conn, args)
				if err != nil {
					return err
				}
				return output.List[writer](output.New(cmd), objects, "No stream has a leader.")
			})
		},
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "also print each change, until you press Ctrl-C")
	output.Register(cmd.Flags())
	cluster.Register(cmd.Flags())
	return cmd
}

// find returns all rows of walle.writers, or the row of one stream. If that stream has no writer, its row has only the
// name.
func find(ctx context.Context, conn *pgx.Conn, name []string) ([]json.RawMessage, error) {
	if len(name) == 0 {
		return client.Objects(ctx, conn, "SELECT * FROM walle.writers ORDER BY stream")
	}
	objects, err := client.Objects(ctx, conn, `
		SELECT * FROM (SELECT name AS stream FROM walle.streams WHERE name = $1) AS s
		LEFT JOIN (SELECT * FROM walle.writers WHERE stream = $1) AS w USING (stream)`, name[0])
	if err == nil && len(objects) == 0 {
		err = stream.Missing(ctx, conn, name[0])
	}
	return objects, err
}

// writer is a row of walle.writers.
type writer struct {
	Stream string
	holder
	LeaseMS  *int64 `json:"lease_ms"`
	Since    *time.Time
	Standbys []string // nil if unknown
}

// holder identifies the writer that has a claim. It is zero if there is none.
type holder struct {
	Term         int64
	Writer, Node string
}

func (h holder) cells() []output.Cell {
	if h.Term == 0 {
		return []output.Cell{output.Yellow.Cell("(none)"), output.Unknown, output.Unknown}
	}
	name := output.Green.Cell(cmp.Or(h.Writer, "(unnamed)"))
	return []output.Cell{name, output.Plain.Cell(fmt.Sprint(h.Term)), output.Plain.Cell(h.Node)}
}

func (writer) Columns() []output.Column {
	return []output.Column{
		output.Left("STREAM"), output.Left("LEADER"), output.Right("TERM"), output.Left("NODE"),
		output.Right("LEASE"), output.Left("SINCE"), output.Left("STANDBYS"),
	}
}

func (w writer) Cells() []output.Cell {
	cells := append([]output.Cell{output.Cyan.Cell(w.Stream)}, w.cells()...)
	return append(cells, output.Optional(w.LeaseMS, output.Milliseconds), output.Optional(w.Since, output.Time), w.standbys())
}

func (w writer) standbys() output.Cell {
	switch {
	case w.Standbys == nil:
		return output.Unknown
	case len(w.Standbys) == 0:
		return output.Yellow.Cell("(none)")
	}
	var names []string
	for _, name := range w.Standbys {
		names = append(names, cmp.Or(name, "(unnamed)"))
	}
	return output.Plain.Cell(output.ShortList(names))
}
