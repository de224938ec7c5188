package postgres

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/failover/roster"
)

func listCommand() *cobra.Command {
	return remote(&cobra.Command{
		Use:   "list [flags] STREAM",
		Short: "Show each server's role and lag, and whether it could take over",
	}, list)
}

func list(ctx context.Context, d database) error {
	servers, err := d.servers(ctx)
	if err != nil {
		return err
	}
	// A role for monitoring may be able to read only the reports.
	if state, _ := d.state(ctx); state.Pinned != "" {
		d.warn(fmt.Sprintf("failovers are paused, so only %s can be the primary: end that with walle postgres resume", state.Pinned))
	}
	reference, ok := roster.PrimaryOf(servers)
	if !ok {
		reference = servers[0]
	}
	var rows []serverRow
	for _, s := range servers {
		for _, warning := range s.Warnings {
			d.warn(s.Name + ": " + warning)
		}
		d.warnOfDifferences(s, reference)
		rows = append(rows, serverRow(s))
	}
	return output.Rows(d.out, rows)
}

type serverRow roster.Server

func (serverRow) Columns() []output.Column {
	return []output.Column{output.Left("NAME"), output.Left("ADDRESS"), output.Left("ROLE"),
		output.Right("TIMELINE"), output.Right("POSITION"), output.Right("LAG"), output.Right("PRIORITY"), output.Left("READY")}
}

func (s serverRow) Cells() []output.Cell {
	style, timeline, position, lag := output.Yellow, output.Unknown, output.Unknown, output.Unknown
	if s.Role == roster.Primary || s.Role == roster.Standby {
		style, timeline, position = output.Green, output.Text(fmt.Sprint(s.Timeline)), output.Text(s.Position.String())
	}
	if s.Role == roster.Standby {
		style, lag = output.Plain, output.Text(output.Bytes(s.Lag))
	}
	return []output.Cell{output.Text(s.Name), output.Text(s.Address), style.Cell(string(s.Role)), timeline, position, lag,
		output.Text(fmt.Sprint(s.Priority)), s.readiness()}
}

func (s serverRow) readiness() output.Cell {
	switch {
	case s.Role == roster.Primary:
		return output.Unknown
	case s.Ready:
		return output.Text("yes")
	case s.Obstacle != "":
		return output.Yellow.Cell("no: " + output.Escape(string(s.Obstacle)))
	}
	return output.Yellow.Cell("no")
}
