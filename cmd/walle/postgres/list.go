package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/cmd/walle/postgres/roster"
)

func listCommand() *cobra.Command {
	var cluster client.Flags
	cmd := &cobra.Command{
		Use:   "list [flags] STREAM",
		Short: "Show each server's role, timeline and lag",
		Args:  oneStream,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := newClient(cmd, cluster)
			if err != nil {
				return err
			}
			defer c.Close()
			servers, err := listServers(cmd.Context(), roster.New(c, args[0]))
			if err != nil {
				return err
			}
			var rows []serverRow
			for _, s := range servers {
				rows = append(rows, serverRow(s))
				for _, warning := range s.Warnings {
					output.Warner(cmd)(output.Escape(s.Name + ": " + warning))
				}
			}
			return output.Rows(output.New(cmd), rows)
		},
	}
	output.Register(cmd.Flags())
	cluster.Register(cmd.Flags())
	return cmd
}

func listServers(ctx context.Context, r roster.Roster) ([]roster.Server, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, errors.New("the cluster does not answer"))
	defer cancel()
	servers, err := r.Servers(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the database's servers: %w", err)
	}
	if len(servers) == 0 {
		return nil, errors.New("no server has reported in the last hour")
	}
	return servers, nil
}

type serverRow roster.Server

func (serverRow) Columns() []output.Column {
	return []output.Column{output.Left("NAME"), output.Left("ADDRESS"), output.Left("ROLE"),
		output.Right("TIMELINE"), output.Right("POSITION"), output.Right("LAG")}
}

func (s serverRow) Cells() []output.Cell {
	style, timeline, position, lag := output.Yellow, output.Unknown, output.Unknown, output.Unknown
	if s.Role == roster.Primary || s.Role == roster.Standby {
		style, timeline, position = output.Green, output.Text(fmt.Sprint(s.Timeline)), output.Text(s.Position.String())
	}
	if s.Role == roster.Standby {
		style, lag = output.Plain, output.Text(output.Bytes(s.Lag))
	}
	return []output.Cell{output.Text(s.Name), output.Text(s.Address), style.Cell(string(s.Role)), timeline, position, lag}
}
