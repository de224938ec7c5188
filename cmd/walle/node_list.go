package main

import (
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/plural"
)

func (o *nodeOptions) list(cmd *cobra.Command) error {
	work := func(conn *pgx.Conn) error {
		objects, err := client.Objects(cmd.Context(), conn, "SELECT * FROM walle.nodes ORDER BY name")
		if err != nil {
			return err
		}
		if err := output.List[listedNode](output.New(cmd), objects, "There are no nodes."); err != nil {
			return err
		}
		warnOfFewCopies(cmd, conn)
		return nil
	}
	return o.cluster.Resume(cmd.Context(), client.Resumption{Warn: output.Warner(cmd), Work: work})
}

// listedNode is a row of walle.nodes.
type listedNode struct {
	Name, State, Region, Zone, Version string
	Alive                              bool
	Streams                            *int64
	Address                            string `json:"sql_addr"`
}

func (listedNode) Columns() []output.Column {
	return []output.Column{
		output.Left("NODE"), output.Left("STATE"), output.Left("ALIVE"), output.Left("STREAMS"),
		output.Left("REGION"), output.Left("ZONE"), output.Left("ADDRESS"), output.Left("VERSION"),
	}
}

// Cells leaves missing values empty: a dash would shift the fields for a script that splits the line at spaces.
func (n listedNode) Cells() []output.Cell {
	state, alive, streams := output.Yellow, output.Red, ""
	if n.State == "active" {
		state = output.Plain
	}
	if n.Alive {
		alive = output.Green
	}
	if n.Streams != nil {
		streams = output.ID(*n.Streams)
	}
	return []output.Cell{
		output.Cyan.Cell(n.Name), state.Cell(n.State), alive.Cell(fmt.Sprint(n.Alive)), {Text: streams},
		{Text: n.Region}, {Text: n.Zone}, {Text: n.Address}, {Text: n.Version},
	}
}

// warnOfFewCopies warns of the streams that have too few replicas. The list of nodes may not show that, since all
// remaining nodes may look healthy.
func warnOfFewCopies(cmd *cobra.Command, conn *pgx.Conn) {
	few, err := client.WithFewCopies(cmd.Context(), conn)
	var names []string
	for _, s := range few {
		names = append(names, fmt.Sprintf("%s (%d of %d)", s.Stream, s.Copies, s.Factor))
	}
	switch warn := output.Warner(cmd); {
	case err != nil:
		warn(fmt.Sprint("it is not known whether all streams have their copies: ", client.Explain(err)))
	case len(few) > 0:
		warn(fmt.Sprintf("too few copies of %s: %s. See walle.changes.",
			plural.Count(len(few), "stream", "streams"), output.ShortList(names)))
	}
}
